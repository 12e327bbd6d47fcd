"""No empty database is founded in place of one whose directories are lost."""

import itertools
import json
import os
import shutil
import sqlite3
import subprocess
from contextlib import closing, suppress
from pathlib import Path

from harness import run, until
from sql_rig import MEMBERS, NOT_DONE, RAFTCTL, TOOL, Case, Failure, forget_floor, lose_end_of_log, uri

REMEDIES = "(?s)dgraft-sqlite restore.*dgraft-sqlite import"
LAST_COMMIT = "UPDATE t SET x = 'the last commit' WHERE x = 1"


def forget_that_it_committed():
    """Erases the batches after member 3's last commit. If it was idle before its kill, they have the commit index."""
    for segment in Path("m3.dgraft/raft").glob("log-*"):
        content = segment.read_bytes()
        batch_magic = content[4096:4100]
        if (commit := content.find(b"the last commit")) >= 0 and (end := content.find(batch_magic, commit)) >= 0:
            overwrite(segment, end, bytes(len(content) - end))
    forget_floor(Path("m3.dgraft/raft/state"))


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def ruin_log():
    for segment in Path("m1.dgraft/raft").glob("log-*"):
        overwrite(segment, 0, bytes(65536))


def block_the_name_for_lost_data():
    Path("m3.dgraft/data.lost").mkdir()
    Path("m3.dgraft/data.lost.1").symlink_to("nowhere")  # looks free, but a folder cannot replace it


def last_commit_in(path):
    """Returns the verdict of a check of the file, and how many rows LAST_COMMIT has changed in it."""
    with closing(sqlite3.connect(shutil.copy(path, "copy"))) as copy:
        return [copy.execute(query).fetchone()[0]
                for query in ("PRAGMA integrity_check", "SELECT count(*) FROM t WHERE x = 'the last commit'")]


class Lost(Case):
    def setUp(self):
        super().setUp()
        members = self.cluster(directory_lost=1)  # a real first start ignores it
        members[0].sql("INSERT INTO t VALUES (7)")
        for member in members:
            member.sql("SELECT x FROM t")
        for member in members:
            member.end()

    def begin_open(self, n, **settings):
        worker = self.worker("--log")
        worker.send(f"db = connect({uri(f'm{n}', **settings)!r})")
        return worker

    def assert_refused(self, worker):
        with self.fails("SQLITE_CANTOPEN"):
            worker.receive()
        self.assertRegex(worker.logged(), REMEDIES)

    def test_members_that_are_all_lost_name_the_remedies(self):
        Path("m1.dgraft/data.lost").write_text("from an earlier loss")
        shutil.rmtree("m1.dgraft/raft")
        shutil.rmtree("m2.dgraft")
        for path in Path("m3.dgraft/raft").iterdir():
            path.unlink()
        serving = self.spawn(TOOL, "serve", "m3", "--directory-lost", "--first-start-ms", "10000",
                             stderr=subprocess.PIPE, text=True)
        for worker in [self.begin_open(n, directory_lost=1, first_start_ms=10000) for n in (1, 2)]:
            self.assert_refused(worker)
        self.assertRegex(serving.communicate()[1], REMEDIES)
        Path("m1").write_text(f"dgraft-sqlite = 1\nid = 1\nmembers = {MEMBERS}\nkey = key\n")
        for n in 1, 2, 3:
            self.assert_refused(self.begin_open(n))
        self.assert_refused(self.begin_open(1, directory_lost=1, members=MEMBERS.split(",")[0]))
        self.assertIn("half a transaction", run(TOOL, "import", "m1.dgraft/data.lost", "new", "--id", "1"))
        self.assertEqual(Path("m1.dgraft/data.lost.1").read_text(), "from an earlier loss")
        self.assertEqual(self.worker().open("new").sql("SELECT x FROM t"), [7])

    def test_a_member_without_the_file_state_starts_as_inspect_says(self):
        Path("m3.dgraft/raft/state").unlink()
        self.assertIn("start the node", run(RAFTCTL, "inspect", "m3", "--quiet", code=1))
        members = [self.begin_open(n) for n in (1, 2, 3)]
        for member in members:
            member.receive()
        self.assertEqual(members[2].sql("INSERT INTO t VALUES (8)", "SELECT x FROM t"), [7, 8])

    def test_inspect_words_the_remedy_of_each_path_for_its_own_program(self):
        run(RAFTCTL, "format", "store", "--node", "1", "--cluster", "store", "--members", "1=127.0.0.1:7001")
        Path("store/state").write_bytes(b"x" * Path("store/state").stat().st_size)
        self.assertIn("`raftctl ", run(RAFTCTL, "inspect", "m3", "store", code=1).splitlines()[-1])

    def test_a_member_whose_log_is_cut_short_is_replaced_as_inspect_says(self):
        segments = [path for path in Path("m3.dgraft/raft").glob("log-*") if any(path.read_bytes()[4096:4100])]
        os.truncate(max(segments), 4200)
        advice = run(RAFTCTL, "inspect", "m3", code=1)
        self.assertNotIn("start the node", advice)
        self.assertIn("--directory-lost", advice.splitlines()[-1])
        self.assertIn("has lost its end", run(TOOL, "serve", "m3", code=1))
        Path("m3.dgraft/raft").rename("aside")
        members = [self.begin_open(1), self.begin_open(2), self.begin_open(3, directory_lost=1)]
        for member in members:
            member.receive()
        self.assertEqual(members[2].sql("SELECT x FROM t"), [7])

    def test_a_member_without_state_and_database_file_starts_as_inspect_says(self):
        Path("m3.dgraft/data").unlink()
        self.test_a_member_without_the_file_state_starts_as_inspect_says()

    def test_a_damaged_header_is_not_taken_for_later_commits(self):
        for n, offset, damage in (1, 0, bytes(512)), (2, 0, b"\x55" * 512), (3, 25, b"\1"):
            with open(f"m{n}.dgraft/data", "r+b") as file:
                file.seek(offset)
                file.write(damage)
            said = run(TOOL, "export", f"m{n}", f"plain{n}", "--local")
            self.assertTrue("damaged header" in said and "commits" not in said, said)
        members = [self.begin_open(n) for n in (1, 2, 3)]
        for member in members:
            member.receive()
        for member in members:
            self.assertEqual(member.sql("SELECT x FROM t"), [7])
            self.assertNotIn("lost confirmed writes", member.logged())

    def test_a_restore_reports_the_findings_of_inspect(self):
        Path("m3.dgraft/raft/program.mark").write_text("damaged mark")
        self.assertIn("`program.mark` is damaged", run(TOOL, "restore", "m3", "new", "--id", "1", "--accept-loss"))

    def test_new_members_found_nothing_with_a_lost_one(self):
        for n in 1, 2, 3:
            shutil.rmtree(f"m{n}.dgraft")
        lost = self.begin_open(1, directory_lost=1, first_start_ms=1500)
        for n in 2, 3:
            Path(f"m{n}").unlink()
        for worker in [self.begin_open(n, id=n, members=MEMBERS, key="key", first_start_ms=1500) for n in (2, 3)]:
            with self.fails("SQLITE_CANTOPEN"):
                worker.receive()
        self.assert_refused(lost)
        self.assertEqual(list(Path().glob("*/raft")), [])

    def test_a_lost_majority_does_not_outvote_the_survivor(self):
        for n in 2, 3:
            shutil.rmtree(f"m{n}.dgraft")
        members = [self.begin_open(n, directory_lost=1, wait_ms=1000) for n in (1, 2, 3)]
        for member in members:
            member.receive()
        for member in members:
            member.send("db.execute('SELECT x FROM t').fetchall()")
        for member in members:
            with self.fails(NOT_DONE):
                member.receive()
        self.assertEqual(members[0].open(local=1).sql("SELECT x FROM t"), [7])

    def test_a_lost_member_joins_those_that_were_set_up_again(self):
        run(TOOL, "export", "m1", "plain", "--accept-loss")
        for n in 1, 2, 3:
            shutil.rmtree(f"m{n}.dgraft")
        for n in 1, 2:
            Path(f"m{n}").unlink()
            run(TOOL, "import", "plain", f"m{n}", "--id", str(n), "--members", MEMBERS, "--key", "key")
        members = [self.begin_open(n, directory_lost=1) for n in (1, 2, 3)]
        for member in members:
            member.receive()
        self.assertEqual(members[2].sql("INSERT INTO t VALUES (8)", "SELECT x FROM t"), [7, 8])


class Ahead(Case):
    """A start does not replay a log that has lost its end into the file."""

    def crash_and_lose_end_of_log(self):
        """The log then begins within a large transaction."""
        members = self.cluster(save_after_mib=1)
        members[2].sql("INSERT INTO t VALUES (1)", "CREATE TABLE large AS SELECT 1 AS x")
        # The entries that member 3 lacks may begin in the second segment.
        until("a shorter log", lambda: members[2].sql("UPDATE large SET x = randomblob(6000000)")
              or not Path("m3.dgraft/raft/log-0000000000000001").exists())
        members[2].end()
        members[2] = self.worker().open("m3", save_after_mib=64)
        members[2].sql("INSERT INTO t VALUES (2)", LAST_COMMIT)
        for member in reversed(members):
            member.crash()
        lose_end_of_log()

    def start_and_find_old_file(self):
        serve = self.spawn(TOOL, "serve", "m3", log=Path("serve.log"))
        until("the old file", Path("m3.dgraft/data.old").exists)
        serve.crash()
        self.assertEqual(last_commit_in("m3.dgraft/data.old"), ["ok", 1])
        self.assertTrue(Path("m3.dgraft/data.lost").samefile("m3.dgraft/data.old"))

    def crash_new_cluster(self):
        """Member 1 is away, because an election between the crashes would record where the logs end."""
        first, second, third = self.cluster()
        first.end()
        third.sql("INSERT INTO t VALUES (1)", LAST_COMMIT)
        third.crash()
        second.crash()
        forget_that_it_committed()

    def test_in_a_new_cluster(self):
        self.crash_new_cluster()
        lose_end_of_log()
        self.start_and_find_old_file()
        for n in (1, 2):  # they lack the commit, too
            lose_end_of_log(f"m{n}")
            Path(f"m{n}.dgraft/data").unlink()
            self.spawn(TOOL, "serve", f"m{n}", log=Path(f"m{n}.log"))
        member = self.worker().open("m3")
        until("its rows", lambda: member.sql("SELECT x FROM t") == [1], despite=Failure)
        self.assertEqual([path.name for path in Path("m3.dgraft").glob("data.*")], ["data.lost"])

    def test_with_a_damaged_checkpoint(self):
        self.crash_new_cluster()
        lose_end_of_log()
        overwrite("m3.dgraft/checkpoint", 100, b"damage")
        self.start_and_find_old_file()

    def start_and_find_damaged_file(self):
        damaged = Path("m3.dgraft/data").read_bytes()
        serve = self.spawn(TOOL, "serve", "m3", log=Path("serve.log"))
        until("the warning", lambda: "has a damaged header" in serve.log())
        until("the kept file", Path("m3.dgraft/data.lost").exists)
        self.assertEqual(Path("m3.dgraft/data.lost").read_bytes(), damaged)

    def test_with_a_damaged_header(self):
        self.crash_new_cluster()
        lose_end_of_log()
        overwrite("m3.dgraft/data", 3, b"?")
        self.start_and_find_damaged_file()

    def test_with_a_header_of_zeros(self):
        self.crash_new_cluster()
        lose_end_of_log()
        overwrite("m3.dgraft/data", 0, bytes(512))
        self.start_and_find_damaged_file()

    def test_with_a_header_of_zeros_and_no_checkpoint(self):
        self.crash_new_cluster()
        lose_end_of_log()
        overwrite("m3.dgraft/data", 0, bytes(4096))
        Path("m3.dgraft/checkpoint").unlink()
        self.start_and_find_damaged_file()

    def start_and_find_no_loss(self):
        for n in (1, 2):
            self.spawn(TOOL, "serve", f"m{n}", log=Path(f"m{n}.log"))
        member = self.worker().open("m3")
        until("its rows", lambda: member.sql("SELECT x FROM t") == ["the last commit"], despite=Failure)
        self.assertEqual(list(Path("m3.dgraft").glob("data.lost*")), [])

    def test_a_blank_file_is_not_kept(self):
        self.crash_new_cluster()
        Path("m3.dgraft/data").write_bytes(bytes(8192))
        Path("m3.dgraft/checkpoint").unlink()
        self.start_and_find_no_loss()

    def test_a_damaged_file_without_a_commit_since_its_checkpoint_is_not_kept(self):
        members = self.cluster()
        members[2].sql("INSERT INTO t VALUES (1)", LAST_COMMIT)
        members[2].end()
        for member in self.worker().open("m3"), *members[:2]:
            member.crash()
        overwrite("m3.dgraft/data", 3000, b"damage")
        self.start_and_find_no_loss()

    def test_a_member_whose_log_is_older_than_its_checkpoint_is_refused(self):
        members = self.cluster()
        members[2].end()
        shutil.copytree("m3.dgraft/raft", "older")
        third = self.worker().open("m3")
        third.sql("INSERT INTO t VALUES (1)")
        third.end()
        third = self.worker().open("m3")
        third.sql(LAST_COMMIT)
        third.crash()
        shutil.rmtree("m3.dgraft/raft")
        Path("older").rename("m3.dgraft/raft")
        self.assertIn("an older copy", run(TOOL, "serve", "m3", code=1))
        self.assertEqual(last_commit_in("m3.dgraft/data"), ["ok", 1])

    def test_a_member_with_the_longer_log_of_another_history_is_refused(self):
        other = self.alone()
        other.sql(*["INSERT INTO t VALUES (2)"] * 20)
        other.end()
        Path("m1.dgraft/raft").rename("other")
        shutil.rmtree("m1.dgraft")
        Path("m1").unlink()
        self.alone().end()
        member = self.worker().open()
        member.sql(*["INSERT INTO t VALUES (1)"] * 30, LAST_COMMIT)
        member.crash()
        shutil.rmtree("m1.dgraft/raft")
        Path("other").rename("m1.dgraft/raft")
        self.assertIn("belongs to this directory", run(TOOL, "serve", "m1", code=1))
        self.assertEqual(last_commit_in("m1.dgraft/data"), ["ok", 30])

    def test_with_a_snapshot_that_is_newer_than_the_checkpoint(self):
        members = self.cluster()
        members[2].sql("INSERT INTO t VALUES (1)")
        members[2].end()
        Path("m3.dgraft/checkpoint.new").mkdir()  # no file can get that name
        members[2] = self.worker().open("m3", save_after_mib=1)
        members[2].sql("CREATE TABLE large AS SELECT 1 AS x")
        first = Path("m3.dgraft/raft/log-0000000000000001")
        until("a shorter log", lambda: members[2].sql("UPDATE large SET x = randomblob(6000000)") or not first.exists())
        members[2].sql(LAST_COMMIT)
        for member in reversed(members):
            member.crash()
        Path("m3.dgraft/checkpoint.new").rmdir()
        lose_end_of_log()
        self.start_and_find_old_file()

    def test_after_large_transactions(self):
        self.crash_and_lose_end_of_log()
        self.start_and_find_old_file()

    def replace_a_commit_by_one_with_the_same_counter(self):
        """Returns the segments of member 3 from before that."""
        first, second, third = self.cluster()
        third.sql("INSERT INTO t VALUES (1)")
        third.end()
        third = self.worker().open("m3", wait_ms=1000)
        self.raftctl("transfer", "3")
        third.sql("BEGIN", "INSERT INTO t VALUES ('never committed')")
        first.crash()
        second.crash()
        third.send("db.execute('COMMIT')")
        until("the entry", lambda: any(b"never committed" in path.read_bytes()
                                       for path in Path("m3.dgraft/raft").glob("log-*")), despite=FileNotFoundError)
        third.crash()
        segments = {path: path.read_bytes() for path in Path("m3.dgraft/raft").glob("log-*")}
        others = [self.spawn(TOOL, "serve", f"m{n}", log=Path(f"m{n}.log")) for n in (1, 2)]
        until("a leader", lambda: self.worker().open("m1").sql("SELECT count(*) FROM t") == [1], despite=Failure)
        third = self.worker().open("m3")
        third.sql(LAST_COMMIT)
        for member in third, *others:
            member.crash()
        return segments

    def test_after_a_commit_with_the_same_counter_was_replaced(self):
        self.replace_a_commit_by_one_with_the_same_counter()
        lose_end_of_log()
        self.start_and_find_old_file()

    def return_and_find_lost_file(self, rows):
        member = self.worker("--log").open("m3")
        until("its rows", lambda: member.sql("SELECT x FROM t") == rows, despite=Failure)
        self.assertEqual(last_commit_in("m3.dgraft/data.lost"), ["ok", 1])
        logged = member.logged()
        self.assertIn("kept as", logged)
        return logged

    def test_with_a_log_that_has_lost_the_replacement_too(self):
        segments = self.replace_a_commit_by_one_with_the_same_counter()
        for path in Path("m3.dgraft/raft").glob("log-*"):
            path.unlink()
        for path, data in segments.items():
            path.write_bytes(data)
        for n in (1, 2):
            self.spawn(TOOL, "serve", f"m{n}", log=Path(f"m{n}.log"))
        first = self.worker().open("m1")
        until("a leader", lambda: first.sql("SELECT x FROM t") == ["the last commit"], despite=Failure)
        self.return_and_find_lost_file(["the last commit"])

    def let_the_others_lose_the_last_commit(self):
        for n in (1, 2):
            lose_end_of_log(f"m{n}")
            Path(f"m{n}.dgraft/data").unlink()
            self.spawn(TOOL, "serve", f"m{n}", log=Path(f"m{n}.log"))
        first = self.worker().open("m1")
        until("a commit", lambda: first.sql("UPDATE t SET x = 2", "SELECT x FROM t") == [2], despite=Failure)

    def test_when_the_others_have_lost_the_last_commit(self):
        self.crash_new_cluster()
        self.let_the_others_lose_the_last_commit()
        self.return_and_find_lost_file([2])

    def test_when_the_others_have_lost_the_last_commit_and_the_checkpoint_is_gone(self):
        self.crash_new_cluster()
        self.let_the_others_lose_the_last_commit()
        Path("m3.dgraft/checkpoint").unlink()
        self.return_and_find_lost_file([2])

    def test_when_the_others_have_lost_the_last_commit_of_a_file_that_was_set_aside(self):
        self.crash_new_cluster()
        Path("m3.dgraft/checkpoint").unlink()
        serve = self.spawn(TOOL, "serve", "m3", log=Path("serve.log"))
        until("the old file", Path("m3.dgraft/data.old").exists)
        serve.crash()
        self.let_the_others_lose_the_last_commit()
        self.return_and_find_lost_file([2])

    def test_when_the_others_have_lost_the_last_commit_and_an_older_file_was_set_aside(self):
        self.crash_new_cluster()
        shutil.copy("m1.dgraft/data", "m3.dgraft/data.old")
        Path("m3.dgraft/checkpoint").unlink()
        self.let_the_others_lose_the_last_commit()
        self.return_and_find_lost_file([2])

    def test_when_the_others_have_lost_the_last_commit_and_the_log_is_damaged(self):
        self.crash_new_cluster()
        self.let_the_others_lose_the_last_commit()
        for segment in Path("m3.dgraft/raft").glob("log-*"):
            segment.write_bytes(segment.read_bytes().replace(b"CREATE TABLE", b"damaged here"))
        self.assertIn("until the log is repaired", self.return_and_find_lost_file([2]))

    def test_a_file_that_cannot_be_renamed_is_not_replaced(self):
        self.crash_new_cluster()
        self.let_the_others_lose_the_last_commit()
        block_the_name_for_lost_data()
        serve = self.spawn(TOOL, "serve", "m3", log=Path("serve.log"))
        until("its stop", lambda: "this node halts" in serve.log())
        self.assertIn("Not a directory", serve.log())
        serve.crash()
        Path("m3.dgraft/data.lost.1").unlink()
        self.return_and_find_lost_file([2])

    def test_a_start_that_cannot_keep_the_file_fails(self):
        self.crash_new_cluster()
        block_the_name_for_lost_data()
        for lose in lose_end_of_log, lambda: shutil.rmtree("m3.dgraft/raft"):
            lose()
            self.assertIn("Delete neither", run(TOOL, "serve", "m3", "--directory-lost", code=1))
            self.assertEqual(last_commit_in("m3.dgraft/data"), ["ok", 1])

    def keep_a_file_that_was_set_aside(self, spoil):
        """The first start cannot keep it. The second one does so before the others can reuse its counter."""
        self.crash_new_cluster()
        Path("m3.dgraft/data").rename("m3.dgraft/data.old")
        shutil.copy("m1.dgraft/data", "m3.dgraft/data")  # as if it were half rebuilt
        Path("m3.dgraft/checkpoint").unlink()
        spoil()
        newest = Path("m3.dgraft/data.old").read_bytes()
        block_the_name_for_lost_data()
        self.assertIn("Delete neither", run(TOOL, "serve", "m3", "--directory-lost", code=1))
        Path("m3.dgraft/data.lost.1").unlink()
        self.spawn(TOOL, "serve", "m3", "--directory-lost", log=Path("serve.log"))
        until("the kept file", lambda: Path("m3.dgraft/data.lost").read_bytes() == newest, despite=OSError)

    def test_a_file_that_was_set_aside_is_kept_if_the_log_loses_its_end(self):
        self.keep_a_file_that_was_set_aside(lose_end_of_log)

    def test_a_file_that_was_set_aside_is_kept_if_the_log_is_lost(self):
        self.keep_a_file_that_was_set_aside(lambda: shutil.rmtree("m3.dgraft/raft"))

    def test_a_file_that_was_set_aside_is_kept_if_its_header_is_damaged(self):
        self.keep_a_file_that_was_set_aside(lambda: overwrite("m3.dgraft/data.old", 0, bytes(512)))

    def test_an_only_voter_keeps_its_file_at_once(self):
        self.alone().end()
        member = self.worker().open()
        member.sql("INSERT INTO t VALUES (1)", LAST_COMMIT)
        member.crash()
        lose_end_of_log("m1")
        self.assertIn("also stays as", self.worker("--log").open().logged())
        self.assertEqual(last_commit_in("m1.dgraft/data.lost"), ["ok", 1])

    def test_an_only_member_that_is_refused_keeps_its_file_in_place(self):
        self.alone().end()
        member = self.worker().open()
        member.sql("INSERT INTO t VALUES (1)", LAST_COMMIT)
        member.crash()
        for segment in Path("m1.dgraft/raft").glob("log-*"):
            if b"the last commit" in segment.read_bytes():
                segment.write_bytes(b"damage" + segment.read_bytes()[6:])
        self.assertIn("keep the directory", run(TOOL, "serve", "m1", code=1))
        self.assertEqual(last_commit_in("m1.dgraft/data"), ["ok", 1])

    def test_with_a_damaged_snapshot(self):
        self.crash_and_lose_end_of_log()
        for path in Path("m3.dgraft/raft").glob("snapshot-*"):
            overwrite(path, 500000, b"damage")
        self.start_and_find_old_file()


class Alone(Case):
    """An only member keeps its last commit in some file, whatever else goes wrong with its start."""

    def crash_alone_with_two_files(self, newest):
        """The file of that name has the last commit, and the other one is a commit behind."""
        self.alone().end()
        member = self.worker().open()
        member.sql("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES ('next to last')")
        shutil.copy("m1.dgraft/data", "older")
        member.sql(LAST_COMMIT)
        member.crash()
        Path("m1.dgraft/data").rename(f"m1.dgraft/{newest}")
        shutil.copy("older", "m1.dgraft/data" if newest == "data.old" else "m1.dgraft/data.old")

    def be_refused_and_keep_both_files(self):
        ruin_log()
        before = {path.read_bytes() for path in Path("m1.dgraft").glob("data*")}
        run(TOOL, "serve", "m1", code=1)
        self.assertEqual({path.read_bytes() for path in Path("m1.dgraft").glob("data*")} - {b""}, before)

    def test_a_refused_member_keeps_an_older_file_too(self):
        self.crash_alone_with_two_files(newest="data")
        self.be_refused_and_keep_both_files()

    def test_a_refused_member_does_not_trust_a_counter_that_damage_has_raised(self):
        self.crash_alone_with_two_files(newest="data.old")
        Path("m1.dgraft/checkpoint").unlink()
        overwrite("m1.dgraft/data", 26, b"\1")
        self.be_refused_and_keep_both_files()

    def test_a_refused_member_does_not_trust_a_counter_that_damage_has_erased(self):
        self.crash_alone_with_two_files(newest="data")
        Path("m1.dgraft/checkpoint").unlink()
        overwrite("m1.dgraft/data", 0, bytes(512))
        self.be_refused_and_keep_both_files()

    def test_of_two_lost_files_the_newer_one_gets_no_number(self):
        self.crash_alone_with_two_files(newest="data.old")
        lose_end_of_log("m1", b"next to last")
        self.assertEqual(self.worker().open().sql("SELECT x FROM t"), [1])
        self.assertEqual(last_commit_in("m1.dgraft/data.lost"), ["ok", 1])
        self.assertEqual(Path("m1.dgraft/data.lost.1").read_bytes(), Path("older").read_bytes())

    def fail_each_call(self, check, name=""):
        """Starts from the same files again and again, and lets another call fail each time."""
        run("cp", "-a", "--sparse=always", "m1.dgraft", "before")
        self.preload("failing_call")
        for call in itertools.count(1):
            self.environment.update(FAILING_CALL=str(call), FAILING_NAME=name)
            member = self.worker("--log")
            # An open repeats a refused start only briefly. On a busy machine, a second open must reach those calls.
            for _ in range(2 if call <= 10 else 1):
                if not Path("failed").exists():
                    with suppress(Failure):
                        member.open()
                        check(member)
            member.crash()
            with self.subTest(call=call):
                self.assertTrue(any(b"the last commit" in path.read_bytes()
                                    for path in Path("m1.dgraft").glob("data*")))
            if not Path("failed").exists():
                return self.assertGreater(call, 10)
            for folder in "failed", "m1.dgraft":
                shutil.rmtree(folder)
            run("cp", "-a", "before", "m1.dgraft")

    def test_any_call_may_fail_when_the_log_has_lost_its_end(self):
        self.crash_alone_with_two_files(newest="data")
        Path("m1.dgraft/data.old").unlink()
        lose_end_of_log("m1")
        self.fail_each_call(lambda member: member.sql("UPDATE t SET x = 'a later commit!'"))

    def test_any_call_on_a_database_file_may_fail_when_the_log_is_refused(self):
        self.crash_alone_with_two_files(newest="data")
        for name in "data.old", "checkpoint":
            Path(f"m1.dgraft/{name}").unlink()
        ruin_log()
        self.fail_each_call(lambda member: self.fail("it has started"), name="/data")

    def test_no_member_runs_whose_files_still_say_that_it_is_closed(self):
        member = self.alone()
        member.sql("INSERT INTO t VALUES (1)", LAST_COMMIT)
        member.end()
        self.fail_each_call(lambda member: self.assertFalse(Path("m1.dgraft/closed").exists()))


class Diverged(Case):
    def wrong_and_right(self):
        """Returns two members of three. `outvote` makes the first one diverge."""
        wrong, right, _ = self.cluster()
        wrong.end()
        self.preload("wrong_digest")
        wrong = self.worker("--log").open("m1")
        del self.environment["LD_PRELOAD"]
        return wrong, right

    def outvote(self, wrong, right):
        Path("wrong").touch()
        right.sql("INSERT INTO t VALUES (1)")
        until("the vote", lambda: "minority" in wrong.logged())

    def test_a_diverged_member_serves_nobody_and_can_be_exported(self):
        wrong, right = self.wrong_and_right()
        guest = self.worker().open("m1", local=1)
        self.outvote(wrong, right)

        for worker, statement in (wrong, "SELECT * FROM t"), (wrong, "DELETE FROM t"), (guest, "SELECT * FROM t"):
            self.assertRaises(Failure, worker.sql, statement)
        self.assertIn("diverged", run(TOOL, "export", "m1", "plain", code=1))
        run(TOOL, "export", "m1", "plain", "--accept-loss", "--accept-suspect")
        self.assertEqual(right.sql("SELECT count(*) FROM t"), [1])

    def test_an_open_transaction_reads_no_further_page(self):
        wrong, right = self.wrong_and_right()
        right.sql("CREATE TABLE gap AS SELECT zeroblob(200000)", "CREATE TABLE u AS SELECT 7 x")
        readers = wrong, self.worker().open("m1")
        for reader in readers:
            reader.sql("BEGIN", "SELECT * FROM t")
        self.outvote(wrong, right)
        for reader in readers:
            with self.fails("SQLITE_IOERR_LOCK"):
                reader.sql("SELECT x FROM u")

    def test_a_restart_allows_no_local_read(self):
        wrong, right = self.wrong_and_right()
        self.outvote(wrong, right)
        until("the mark", Path("m1.dgraft/raft/suspect.mark").exists)
        wrong.end()
        self.preload("wrong_digest")
        for _ in range(8):
            wrong = self.worker().open("m1", local=1)
            with self.fails("SQLITE_IOERR_LOCK"):
                wrong.sql("SELECT count(*) FROM t")
            wrong.end()


class Withheld(Case):
    """Member 1 is wrong, and member 3 can catch up only from a snapshot. The right member 2 is down."""

    def setUp(self):
        super().setUp()
        wrong, right, behind = self.cluster(save_after_mib=1)
        wrong.end()
        self.preload("wrong_digest")
        self.wrong = self.worker("--log").open("m1", save_after_mib=1)
        del self.environment["LD_PRELOAD"]
        Path("wrong").touch()
        right.sql(*["INSERT INTO t VALUES (1)"] * 100)
        until("the vote", lambda: "minority" in self.wrong.logged())
        behind.end()
        right.sql(*["INSERT INTO t VALUES (2)"] * 100, "CREATE TABLE large AS SELECT 1 AS x")
        right.sql(*["UPDATE large SET x = randomblob(900000)"] * 20)
        until("a save of the wrong state", lambda: "had to save its diverged state" in self.wrong.logged())
        until("a shorter log", lambda: right.sql("UPDATE large SET x = randomblob(900000)")
              or min(Path("m1.dgraft/raft").glob("log-*")).name > "log-0000000000000002")
        right.end()
        self.behind = self.worker().open("m3", local=1)
        until("the way out", lambda: "--accept-suspect" in json.dumps(self.behind.status()))
        self.assertEqual(list(Path("m3.dgraft/raft").glob("snapshot*")), [])

    def test_the_right_member_ends_the_wait(self):
        self.spawn(TOOL, "serve", "m2", log=Path("m2.log"))
        until("its rows", lambda: self.behind.sql("SELECT count(*) FROM t") == [200], despite=Failure)
        self.assertEqual(list(Path("m3.dgraft").rglob("aside*")) + list(Path("m3.dgraft").rglob("suspect*")), [])

    def test_the_directory_of_the_wrong_member_can_be_restored(self):
        self.wrong.crash()
        self.assertIn("--accept-suspect", run(TOOL, "restore", "m1", "new", "--id", "1", "--accept-loss", code=1))
        run(TOOL, "restore", "m1", "new", "--id", "1", "--accept-loss", "--accept-suspect")
        self.assertEqual(self.worker().open("new").sql("SELECT count(*) FROM t"), [200])
