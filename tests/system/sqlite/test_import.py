"""Moving a plain database in, and rescuing a member's data."""

import itertools
import os
import shutil
import signal
import sqlite3
import subprocess
from pathlib import Path

from harness import run, until
from sql_rig import BUILD, MEMBERS, TOOL, Case, data, forget_floor, lose_end_of_log, rows

COUNT = "SELECT count(*) FROM t"
IMPORT = TOOL, "import", "m1", "--id", "1", "--election-timeout-ms", "50"
KILLER = {"LD_PRELOAD": str(BUILD / "tests/system/sqlite/libkilled_midway.so")}


def names():
    return sorted(path.name for path in Path().iterdir())


def plain_count(path):
    return int(run("sqlite3", path, COUNT))


class Import(Case):
    def leave_wal(self):
        """Makes m1 with 50 rows, all of which are only in its WAL file."""
        run("sqlite3", "m1", ".dbconfig no_ckpt_on_close on", "PRAGMA journal_mode = WAL",
            "CREATE TABLE t AS SELECT value x FROM generate_series(1, 50)")
        self.assertGreater(Path("m1-wal").stat().st_size, 0)

    def test_a_wal_file_is_taken_in_and_the_original_kept(self):
        self.leave_wal()
        Path("m1").chmod(0o664)
        said = run(*IMPORT, umask=0o077)
        self.assertEqual(names(), ["m1", "m1.dgraft", "m1.plain"])
        self.assertEqual(Path("m1").stat().st_mode & 0o777, 0o664)
        self.assertEqual((self.worker().open().sql(COUNT), plain_count("m1.plain")), ([50], 50))
        self.assertIn(run(TOOL, "import", "m1.plain", "other").split()[-1], said)
        self.assertIn("replicated already", run(*IMPORT, code=1))

    def test_a_schema_of_a_later_release_is_accepted_unless_other_pages_are_damaged(self):
        run("sqlite3", "m1", f"CREATE TABLE t AS {rows(50, 1000)}", f"CREATE TABLE later AS {rows(50, 1000)}",
            "PRAGMA writable_schema = ON", "UPDATE sqlite_master SET sql = sql || ' NEWLY KNOWN' WHERE name = 'later'")
        sound = Path("m1").read_bytes()
        Path("m1").write_bytes(sound[:8192] + bytes(4096) + sound[12288:])
        self.assertIn("malformed", run(*IMPORT, code=1))
        Path("m1").write_bytes(sound)
        self.assertIn("cannot read all of its schema", run(*IMPORT))
        self.assertEqual(self.worker().open().sql("PRAGMA writable_schema = ON", COUNT), [50])
        self.assertEqual(data("m1").read_bytes()[4096:len(sound)], sound[4096:])

    def test_a_wal_file_that_hides_commits_is_refused_and_a_torn_one_is_not(self):
        run("sqlite3", "m1", ".dbconfig no_ckpt_on_close on", "PRAGMA journal_mode = WAL", "CREATE TABLE t(x)",
            *[f"INSERT INTO t VALUES ('row {n}.')" for n in range(1, 51)])
        whole = Path("m1-wal").read_bytes()
        for at in 17, whole.find(b"row 5."), whole.rfind(b"row 50."):
            damaged = whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:]
            Path("m1-wal").write_bytes(damaged)
            for arguments in IMPORT, (TOOL, "import", "m1", "m2"):
                self.assertIn("m1-wal is damaged", run(*arguments, code=1))
                self.assertEqual(Path("m1-wal").read_bytes(), damaged)
        Path("m1-wal").write_bytes(whole[:20])
        self.assertIn("m1-wal is damaged", run(*IMPORT, code=1))
        Path("m1-wal").unlink()
        self.assertIn("m1-wal is damaged or missing", run(*IMPORT, code=1))
        Path("m1-wal").write_bytes(whole.replace(b"row 5.", b"row 6.", 1))
        run("sqlite3", "-readonly", "m1", ".tables")  # its index ends before the damage
        self.assertIn("m1-wal is damaged", run(*IMPORT, code=1))
        Path("m1-shm").unlink()
        Path("m1-wal").write_bytes(whole[:-9000] + bytes(4096) + whole[-4904:])
        self.assertIn("m1-wal is damaged", run(*IMPORT, code=1))
        Path("m1-wal").write_bytes(whole[:-9] + bytes(9))
        Path("m1.refused").unlink()
        run(*IMPORT)
        self.assertEqual(plain_count("m1.plain"), 49)

    def test_a_refusal_outlasts_later_use_of_the_database(self):
        run("sqlite3", "m1", ".dbconfig no_ckpt_on_close on", "PRAGMA journal_mode = WAL", "CREATE TABLE t(x)",
            *[f"INSERT INTO t VALUES ('row {n}.')" for n in range(1, 51)])
        os.truncate("m1-wal", 100000)
        self.assertIn("m1-wal is damaged", run(*IMPORT, code=1))
        for use in ["-readonly", "m1", ".tables"], ["m1", "INSERT INTO t SELECT zeroblob(500000)"]:
            run("sqlite3", *use)
            for arguments in IMPORT, (TOOL, "import", "m1", "m2"):
                self.assertRegex(run(*arguments, code=1), "an earlier import .*m1.refused")
        Path("m1.refused").unlink()
        run(*IMPORT)

    def test_an_index_of_an_earlier_database_is_ignored(self):
        self.leave_wal()
        Path("m1").unlink()
        Path("m1-wal").unlink()
        run("sqlite3", "m1", "CREATE TABLE t AS SELECT 1 x")
        self.assertTrue(Path("m1-shm").exists())
        run(*IMPORT)

    def test_a_damaged_wal_file_that_is_checkpointed_is_to_be_moved_away(self):
        run("sqlite3", "m1", ".dbconfig no_ckpt_on_close on", "PRAGMA journal_mode = WAL", "CREATE TABLE t(x)",
            *[f"INSERT INTO t VALUES ('row {n}.')" for n in range(1, 51)], "PRAGMA wal_checkpoint")
        Path("m1-wal").write_bytes(Path("m1-wal").read_bytes().replace(b"row 5.", b"row 6.", 1))
        self.assertIn("move that file away", run(*IMPORT, code=1))
        Path("m1-wal").rename("away")
        Path("m1.refused").unlink()
        run(*IMPORT)
        self.assertEqual(plain_count("m1.plain"), 50)

    def test_a_hot_journal_is_rolled_back_and_a_spent_one_removed(self):
        for mode, end in ("DELETE", "pass"), ("PERSIST", "db.rollback()"):
            writer = self.worker()
            writer(f"""
                db = connect('{mode}')
                db.executescript('PRAGMA journal_mode = {mode}; PRAGMA cache_size = 2')
                db.executescript('CREATE TABLE t AS SELECT zeroblob(500000) x; BEGIN; DELETE FROM t; CREATE TABLE u(x)')
                db.execute('INSERT INTO u VALUES (randomblob(500000))')
                {end}
                None""")
            writer.crash()
            self.assertGreater(Path(f"{mode}-journal").stat().st_size, 0)
            run(TOOL, "import", mode, mode, "--election-timeout-ms", 50)
            self.assertFalse(Path(f"{mode}-journal").exists())
            self.assertEqual(self.worker().open(mode).sql("SELECT length(x) FROM t"), [500000])

    def test_a_file_that_is_open_is_refused_even_if_it_is_idle(self):
        plain = sqlite3.connect("m1")
        self.addCleanup(plain.close)
        plain.executescript("CREATE TABLE t(x)")
        for copy, env in ("m2", os.environ), ("m3", os.environ | KILLER | {"NO_LEASES": "1"}):
            self.assertIn("has it open", run(*IMPORT, code=1, env=env))
            self.assertFalse(Path("m1.dgraft").exists())
            self.assertIn("has it open", run(TOOL, "import", "m1", copy, env=env))

    def test_no_other_file_is_replaced_by_the_original(self):
        self.leave_wal()
        Path("m1.plain").write_text("ours")
        self.assertIn("m1.plain exists", run(*IMPORT, code=1))
        self.assertEqual((Path("m1.plain").read_text(), plain_count("m1")), ("ours", 50))

    def test_a_kill_at_any_point_loses_nothing(self):
        reader = self.worker()
        for point in itertools.count(1):
            os.mkdir(str(point))
            os.chdir(str(point))
            self.leave_wal()
            killer = KILLER | {"KILL_AT": str(point)}
            code = subprocess.run(IMPORT, env=os.environ | killer, capture_output=True, check=False).returncode
            if Path("m1").read_bytes().startswith(b"SQLite"):
                self.assertEqual(code, -signal.SIGKILL)
                reader(f"db = connect('file:{Path.cwd()}/m1')")
                self.assertEqual(reader.sql(COUNT), [50])
                reader("db.close()")
                run(*IMPORT)
                self.assertEqual(names(), ["m1", "m1.dgraft", "m1.plain"])
            run(TOOL, "export", "m1", "exported")
            self.assertEqual((plain_count("exported"), plain_count("m1.plain")), (50, 50))
            os.chdir("..")
            if code == 0:
                break
        self.assertGreater(point, 20)

    def test_without_leases_a_program_that_opens_it_at_any_point_is_found(self):
        killer = KILLER | {"KILL_BY_STOP": "1", "NO_LEASES": "1"}
        for point in itertools.count(1):
            os.mkdir(str(point))
            os.chdir(str(point))
            self.leave_wal()
            tool = self.spawn(*IMPORT, env=os.environ | killer | {"KILL_AT": str(point)}, log=Path("../log"))
            if os.waitid(os.P_PID, tool.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT).si_code == os.CLD_EXITED:
                break
            with Path("m1").open("rb") as opened:
                tool.resume()
                tool.wait()
                self.assertEqual(os.fstat(opened.fileno()).st_ino, Path("m1").stat().st_ino)
            os.chdir("..")
        self.assertGreater(point, 20)

    def test_a_program_that_opens_it_at_any_point_keeps_its_commit_or_is_refused(self):
        killer = KILLER | {"KILL_BY_STOP": "1"}
        for point in itertools.count(1):
            os.mkdir(str(point))
            os.chdir(str(point))
            self.leave_wal()
            tool = self.spawn(*IMPORT, env=os.environ | killer | {"KILL_AT": str(point)}, log=Path("../log"))
            if os.waitid(os.P_PID, tool.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT).si_code == os.CLD_EXITED:
                break
            program = self.spawn("sqlite3", "-bail", "m1", "INSERT INTO t VALUES (0)", log=Path("../log"))
            until("its open", lambda: program.poll() is not None or "BREAKING" in "".join(
                line for line in Path("/proc/locks").read_text().splitlines() if f" {tool.pid} " in line))
            tool.resume()
            expected = 51 if program.wait() == 0 else 50
            if tool.wait() == 0:
                run(TOOL, "export", "m1", "exported")
            else:
                self.assertFalse(Path("m1.dgraft").exists())
            self.assertEqual(plain_count("m1" if tool.returncode else "exported"), expected)
            os.chdir("..")
        self.assertGreater(point, 20)

    def test_another_hard_link_is_refused(self):
        self.leave_wal()
        Path("other").hardlink_to("m1")
        self.assertIn("hard link", run(*IMPORT, code=1))

    def test_nothing_is_written_beside_an_old_wal_file_or_journal(self):
        self.alone().end()
        run("sqlite3", "plain", "CREATE TABLE t(x)")
        for stale in Path("new-wal"), Path("new-journal"):
            stale.write_text("commits")
            for arguments in [("import", "plain", "new"), ("export", "m1", "new"), ("restore", "m1", "new"),
                              ("serve", "new", "--id", 1)]:
                self.assertIn(stale.name, run(TOOL, *arguments, code=1))
            with self.fails("SQLITE_CANTOPEN"):
                self.worker().open("new", id=1)
            stale.unlink()
        self.assertEqual(names(), ["m1", "m1.dgraft", "plain"])

    def test_an_empty_volume_takes_the_data(self):
        self.leave_wal()
        for name in "m1", "m2":
            Path(f"{name}.dgraft/lost+found").mkdir(parents=True)
        Path("m1.dgraft/work").mkdir()
        volume = Path("m1.dgraft").stat().st_ino
        run(*IMPORT)
        self.assertEqual((sorted(os.listdir("m1.dgraft")), Path("m1.dgraft").stat().st_ino),
                         (["lost+found", "raft", "work"], volume))
        self.assertEqual(self.worker().open().sql(COUNT), [50])
        with self.fails("SQLITE_CANTOPEN"):
            self.worker()("connect('m2')")
        self.worker().open("m2", id=1).sql("CREATE TABLE t(x)")

    def test_a_stub_that_cannot_be_made_leaves_the_plain_file(self):
        self.leave_wal()
        run(TOOL, "import", "m1", "--id", 4, "--members", MEMBERS, code=1)
        self.assertEqual((names(), plain_count("m1")), (["m1"], 50))


class Rescue(Case):
    def damage_log(self, stop):
        self.alone().end()
        member = self.worker().open()
        member.sql(*[f"INSERT INTO t VALUES ('row {n}.')" for n in range(1, 21)])
        if stop:
            getattr(member, stop)()
        for segment in Path("m1.dgraft/raft").glob("log-*"):
            with segment.open("r+b") as file:
                if (offset := file.read().find(b"row 3.")) >= 0:
                    os.pwrite(file.fileno(), b"X", offset)

    def test_a_whole_file_is_used_if_it_is_newer_than_the_log(self):
        self.damage_log("end")
        self.assertIn("--accept-loss", run(TOOL, "restore", "m1", "new", code=1))
        self.assertIn("18 commits that the log does not give", run(TOOL, "restore", "m1", "new", "--accept-loss"))
        self.assertEqual(self.worker().open("new").sql("PRAGMA integrity_check", COUNT), [20])
        shutil.rmtree("m1.dgraft/raft")
        run(TOOL, "export", "m1", "plain", "--accept-loss")
        self.assertEqual(plain_count("plain"), 20)

    def test_a_damaged_file_is_not_used(self):
        self.damage_log("end")
        data("m1").write_bytes(data("m1").read_bytes().replace(b"row 9.", b"row X."))
        self.assertIn("18 later commits are left out", run(TOOL, "export", "m1", "plain", "--accept-loss"))
        self.assertEqual(plain_count("plain"), 2)

    def test_a_file_without_checksums_is_named(self):
        self.damage_log("crash")
        said = run(TOOL, "export", "m1.dgraft/raft", "plain", "--accept-loss")
        self.assertRegex(said, "(?s)a loss is accepted.*are missing.*18 later commits are left out")

    def shorten_logs(self, member):
        member.sql("CREATE INDEX i ON t(x)", *["INSERT INTO t VALUES (randomblob(500000))"] * 2)
        until("shorter logs", lambda: member.sql("UPDATE t SET x = randomblob(500000)")
              or not any(Path().glob("m?.dgraft/raft/log-0000000000000001")))

    def damage_snapshots(self, name):
        for path in Path(f"{name}.dgraft/raft").glob("snapshot-*"):
            with path.open("r+b") as file:
                os.pwrite(file.fileno(), b"damage", 500000)

    def test_the_log_completes_a_half_written_file_without_the_snapshot(self):
        member = self.alone(save_after_mib=1)
        self.shorten_logs(member)
        member.end()
        synced = data("m1").read_bytes()
        member = self.worker().open(save_after_mib=64)
        with data("m1").open("r+b") as file:
            member.sql(f"INSERT INTO t {rows(3000, 100)}", "DELETE FROM t WHERE rowid > 999", "VACUUM",
                       "INSERT INTO t VALUES (1)")
            member.crash()
            os.pwrite(file.fileno(), synced[:4096], 0)
        self.damage_snapshots("m1")
        before = data("m1").read_bytes()
        self.assertIn("database file is used", run(TOOL, "export", "m1", "plain", "--accept-loss"))
        self.assertEqual((plain_count("plain"), run("sqlite3", "plain", "PRAGMA integrity_check")), (1000, "ok\n"))
        run(TOOL, "restore", "m1", "new", "--accept-loss")
        self.assertEqual(self.worker().open("new").sql(COUNT), [1000])
        self.assertEqual(data("m1").read_bytes(), before)
        data("m1").write_bytes(synced)  # as after a power failure
        run(TOOL, "export", "m1", "later", "--accept-loss")
        self.assertEqual(plain_count("later"), 1000)

    def test_a_file_is_completed_with_an_unconfirmed_commit_only_after_a_crash_and_with_a_warning(self):
        members = self.cluster(save_after_mib=1, election_timeout_ms=3000)
        self.shorten_logs(members[0])
        n = until("a leader", lambda: members[0].status()["leader"])
        leader = members.pop(n - 1)
        leader.sql("INSERT INTO t VALUES (1)", "BEGIN", "INSERT INTO t VALUES ('never committed')")
        for member in members:
            member.crash()
        leader.send("db.execute('COMMIT')")
        until("the entry", lambda: any(b"never committed" in path.read_bytes()
                                       for path in Path(f"m{n}.dgraft/raft").glob("log-*")), despite=FileNotFoundError)
        leader.crash()
        self.damage_snapshots(f"m{n}")
        said = run(TOOL, "export", f"m{n}", "crashed", "--accept-loss")
        self.assertIn("completed from the log. Its last commits may never have been confirmed", said)
        Path(f"m{n}.dgraft/closed").touch()
        self.assertNotIn("never have been", run(TOOL, "export", f"m{n}", "closed", "--accept-loss"))
        self.assertEqual((plain_count("crashed"), plain_count("closed")), (4, 3))

    def test_a_start_after_a_crash_keeps_the_file_that_its_log_cannot_rebuild(self):
        self.damage_log("crash")
        serve = self.spawn(TOOL, "serve", "m1", log=Path("log"))
        until("its start", lambda: serve.poll() is not None or "ready" in serve.log())
        serve.crash()
        self.assertEqual(plain_count(data("m1")), 20)
        self.assertIn("18 later commits are left out", run(TOOL, "export", "m1", "plain", "--accept-loss"))

    def test_a_crashed_member_whose_log_is_repaired_goes_on(self):
        first, _, third = self.cluster(leaders=1)
        third.end()
        third = self.worker().open("m3")
        first.sql(*[f"INSERT INTO t VALUES ('row {n}.')" for n in range(1, 21)])
        self.assertEqual(third.sql(COUNT), [20])
        third.crash()
        for segment in Path("m3.dgraft/raft").glob("log-*"):
            segment.write_bytes(segment.read_bytes().replace(b"row 3.", b"row X."))
        third = self.worker("--log").open("m3")
        self.assertEqual(third.sql("INSERT INTO t VALUES (1)", COUNT), [21])
        self.assertRegex(third.logged(), r"kept as it is\s+until")
        self.assertNotIn("lost confirmed", third.logged())

    def test_a_file_is_kept_if_its_log_has_lost_its_end(self):
        self.alone().end()
        member = self.worker().open()
        member.sql(*[f"INSERT INTO t VALUES ('row {n}.')" for n in range(1, 21)])
        member.crash()
        lose_end_of_log("m1", b"row 3.")
        member = self.worker("--log").open()
        self.assertEqual(member.sql("INSERT INTO t VALUES (1)", COUNT), [3])
        self.assertRegex(member.logged(), r"18 commits more than the log\s+gives")
        self.assertEqual(plain_count("m1.dgraft/data.lost"), 20)

    def test_no_export_or_restore_silently_leaves_out_what_only_the_file_has(self):
        member = self.alone()
        earlier = {path: path.read_bytes() for path in Path("m1.dgraft/raft").glob("log-*")}
        member.sql(*["INSERT INTO t VALUES (1)"] * 5)
        member.crash()
        for path, content in earlier.items():
            path.write_bytes(content)
        forget_floor(Path("m1.dgraft/raft/state"))
        for command in ("export", "m1", "plain"), ("restore", "m1", "new", "--id", 1):
            self.assertIn("add --accept-loss", run(TOOL, *command, code=1))

    def test_a_crashed_only_member_goes_on_with_the_same_file(self):
        self.alone().end()
        for count, size in enumerate([1, 20_000_000, 1], 1):
            member = self.worker().open()
            self.assertEqual(member.sql(f"INSERT INTO t VALUES (randomblob({size}))", COUNT), [count])
            with data("m1").open("rb") as before:
                member.crash()
                member = self.worker().open()
                self.assertEqual(member.sql(COUNT), [count])
                self.assertEqual(os.fstat(before.fileno()).st_ino, data("m1").stat().st_ino)
            member.crash()

    def test_a_running_member_with_more_than_its_log_is_not_exported_from_that(self):
        self.damage_log(None)
        self.assertIn("--local", run(TOOL, "export", "m1", "plain", "--accept-loss", code=1))
        run(TOOL, "export", "m1", "plain", "--local")
        self.assertEqual(plain_count("plain"), 20)

    def test_a_damaged_snapshot_gives_no_empty_database(self):
        run("sqlite3", "m1", "CREATE TABLE t AS SELECT 'the row' x")
        run(*IMPORT)
        snapshot, = Path("m1.dgraft/raft").glob("snapshot-*")
        snapshot.write_bytes(snapshot.read_bytes().replace(b"the row", b"bad row"))
        self.assertIn("damaged", run(TOOL, "export", "m1", "plain", "--accept-loss", code=1))

    def test_another_failure_than_damage_is_not_hidden(self):
        self.alone().end()
        self.assertIn("missing", run(TOOL, "export", "m1", "plain", "--accept-loss", "--backup", "missing", code=1))
