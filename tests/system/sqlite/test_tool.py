"""dgraft-sqlite and raftctl."""

import os
import re
import shutil
import sqlite3
import time
from datetime import datetime, timedelta, timezone
from pathlib import Path

from harness import run
from same_files import database_in
from sql_rig import HERE, MEMBERS, NOT_DONE, RAFTCTL, TOOL, Case, data, rows


def values_in(path):
    return run("sqlite3", path, "PRAGMA integrity_check; SELECT x FROM t").split()


class Tool(Case):
    def test_import_takes_a_database_that_is_in_use(self):
        plain = sqlite3.connect("plain")
        self.addCleanup(plain.close)
        plain.executescript("PRAGMA page_size = 1024; PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 1 x")
        Path("plain").chmod(0o600)
        for n in 1, 2, 3:
            run(TOOL, "import", "plain", f"m{n}", "--id", n, "--members", MEMBERS)
        self.assertEqual(Path("m1").stat().st_mode & 0o777, 0o600)
        members = [self.worker().open(f"m{n}") for n in (1, 2, 3)]
        self.assertEqual(members[1].sql("INSERT INTO t VALUES (2)", "SELECT x FROM t"), [1, 2])
        self.assert_equal_files(members)

    def test_members_of_different_imports_refuse_each_other(self):
        for n in 1, 2, 3:
            run("sqlite3", f"plain{n}", f"CREATE TABLE t AS SELECT {n} x")
            run(TOOL, "import", f"plain{n}", f"m{n}", "--id", n, "--members", MEMBERS)
        members = [self.worker().open(f"m{n}", wait_ms=2000) for n in (1, 2, 3)]
        with self.fails(NOT_DONE):
            members[0].sql("SELECT x FROM t")

    def test_a_failure_leaves_nothing_and_replaces_nothing(self):
        run("sqlite3", "plain", f"CREATE TABLE t AS {rows(50, 1000)}")
        good = Path("plain").read_bytes()
        Path("damaged").write_bytes(good[:8192] + bytes(4096) + good[12288:])
        Path("text").write_text("text\n" * 99)
        for arguments in [("import", "damaged", "new"), ("import", "text", "new"), ("import", "missing", "new"),
                          ("import", "plain", "text"), ("import", "plain", "new", "--id", 4, "--members", MEMBERS),
                          ("export", "plain", "new"), ("restore", "text", "new"), ("serve", "plain"), ("serve", "new")]:
            run(TOOL, *arguments, code=1)
        for arguments in (), ("imprt",), ("import", "plain"), ("serve", "new", "--id", 0), ("decode", "new"):
            run(TOOL, *arguments, code=2)
        self.assertEqual(sorted(map(str, Path().iterdir())), ["damaged", "plain", "text"])

    def test_backup_export_and_going_back(self):
        members = first, second, _ = self.cluster(keep_log="1h")
        first.sql("INSERT INTO t VALUES (1)")
        self.raftctl("status", "--wait")
        self.raftctl("backup", "backup")
        second.sql("INSERT INTO t VALUES (2)")
        time.sleep(0.3)
        moment = f"@{time.time():.3f}"
        time.sleep(0.3)
        first.sql("DELETE FROM t", "INSERT INTO t VALUES (3)")
        run(TOOL, "export", "m3", "running")
        self.assertEqual(Path("running").read_bytes(), database_in(data("m1")))
        for member in members:
            member.end()
        log = run(RAFTCTL, "log", "m1.dgraft/raft", "--decoder", f"{TOOL} decode", "--decoder-timeout", "60")
        index = re.search(r"^ *(\d+) .*COMMIT member=2", log, re.M)[1]
        self.assertIn("accept", run(TOOL, "export", "m1", "stopped", code=1))
        for n, (source, values) in enumerate([(["backup"], "1"), (["m1", "--accept-loss"], "3"),
                                              (["m1", "--to", index], "12"),
                                              (["m1.dgraft", "--to", moment, "--backup", "backup"], "12")]):
            run(TOOL, "export", *source, f"plain{n}")
            self.assertEqual(values_in(f"plain{n}"), ["ok", *values])
            self.assertRegex(run(TOOL, "restore", *source, f"new{n}"), r"continues after index 1000000\d{3} ")
            self.assertEqual(self.worker().open(f"new{n}").sql("INSERT INTO t VALUES (9)", "SELECT x FROM t"),
                             [*map(int, values), 9])
        self.assertNotIn("skipped", run(TOOL, "restore", "backup", "unskipped", "--skip", "0"))

    def test_going_back_names_the_point_in_both_times(self):
        member = self.alone()
        member.sql("INSERT INTO t VALUES (1)")
        time.sleep(0.01)
        member.sql("DELETE FROM t")
        member.end()
        log = run(RAFTCTL, "log", "m1", "--decoder", f"{TOOL} decode", "--decoder-timeout", "60")
        index, utc = re.findall(r"^ *(\d+) +(\S+) .*COMMIT", log, re.M)[-2]
        local = datetime.fromisoformat(utc).astimezone(timezone(timedelta(hours=3))).strftime("%F %T %z")
        for n, (command, point) in enumerate([("export", utc), ("export", index), ("restore", utc)]):
            said = run("env", "TZ=EAST-3", TOOL, command, "m1", f"new{n}", "--to", point)
            self.assertIn(f"last kept      entry {index}, {utc} (local time {local})", said)
            self.assertRegex(said, rf"first dropped  entry {int(index) + 1}, \S+Z \(local time .* \+0300\)")
        self.assertEqual(values_in("new0"), ["ok", "1"])

    def test_files_of_an_earlier_cluster_are_named(self):
        member = self.alone()
        member.sql("INSERT INTO t VALUES (1)")
        moment = f"@{time.time():.6f}"
        member.sql("INSERT INTO t VALUES (2)")
        member.end()
        run(TOOL, "restore", "m1", "new")
        self.assertIn("state that it was restored with", run(TOOL, "export", "new", "same", "--to", "0.001s"))
        shutil.copy(next(Path("new.dgraft/raft").glob("snapshot-*")), "backup")
        for command in "export", "restore":
            self.assertIn("belongs to an earlier cluster", run(TOOL, command, "new", "none", "--to", moment, code=1))
            self.assertIn("or leave out --backup", run(TOOL, command, "m1", "none", "--backup", "backup", code=1))
            self.assertIn("this backup as --backup", run(TOOL, command, "backup", "none", "--to", "0.001s", code=1))
        run(TOOL, "export", "m1", "plain", "--to", moment)
        self.assertEqual(values_in("plain"), ["ok", "1"])

        self.assertIn("move that file and its directory", run(TOOL, "restore", "m1", "new", code=1))
        for name in "new", "new.dgraft":
            Path(name).rename(f"aside-{name}")
        run(TOOL, "restore", "m1", "new")

    def test_a_suspect_state_needs_its_own_override(self):
        run("sqlite3", "plain", "CREATE TABLE t AS SELECT 1 x")
        run(TOOL, "import", "plain", "m1")
        Path("m1.dgraft/raft/suspect.mark").write_text("damaged")
        for command in "export", "restore":
            self.assertIn("--accept-suspect", run(TOOL, command, "m1", command, "--accept-loss", code=1))
            run(TOOL, command, "m1", command, "--accept-suspect")
        self.assertEqual(values_in("export"), ["ok", "1"])

    def test_export_and_import_write_to_a_folder_that_cannot_be_read(self):
        run("sqlite3", "plain", "CREATE TABLE t AS SELECT 1 x")
        run(TOOL, "import", "plain", "m1", "--id", 1, "--members", MEMBERS.split(",")[0])
        Path("box").mkdir(0o300)
        self.addCleanup(Path("box").resolve().chmod, 0o700)
        unprivileged = ["setpriv", "--inh-caps=-all", "--bounding-set=-all"] if os.geteuid() == 0 else []
        run(*unprivileged, TOOL, "export", "m1", "box/plain")
        self.assertEqual(values_in("box/plain"), ["ok", "1"])
        run(*unprivileged, TOOL, "import", "plain", "box/m1", "--id", 1, "--members", MEMBERS.split(",")[0])
        run(TOOL, "export", "box/m1", "again")
        self.assertEqual(values_in("again"), ["ok", "1"])

    def test_the_stored_example_of_format_1_opens(self):
        """It has a stub file, a checkpoint, a snapshot, and commands after both."""
        shutil.unpack_archive(HERE / "stored/format1.tar.xz")
        run(TOOL, "export", "m1", "plain")
        self.assertEqual(values_in("plain"), ["ok", "saved", "logged"])
        Path("same").hardlink_to(data("m1"))
        member = self.worker().open(members=MEMBERS.split(",")[0])
        self.assertEqual(member.sql("SELECT x FROM t"), ["saved", "logged"])
        self.assertTrue(data("m1").samefile("same"))
