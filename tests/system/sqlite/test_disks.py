"""Damage, full disks, restarts and snapshots."""

import shutil
from pathlib import Path

from harness import until
from same_files import database_in
from sql_rig import Case, data, rows


def flip_bit(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))


class Disks(Case):
    def test_damage_is_found_by_a_commit_and_does_not_spread(self):
        members = first, second, _ = self.cluster()
        first.sql("INSERT INTO t VALUES ('precious')")
        flip_bit(data("m1"), data("m1").read_bytes().index(b"precious"))
        with self.fails("SQLITE_IOERR_DATA"):
            first.sql("INSERT INTO t VALUES ('lost')")
        first.open().sql("INSERT INTO t VALUES ('next')")
        self.assertEqual(second.sql("SELECT x FROM t"), ["precious", "next"])
        self.assert_equal_files(members)

    def test_damage_is_found_by_a_save(self):
        members = first, second, _ = self.cluster(save_after_mib=1)
        second.sql("CREATE TABLE cold AS SELECT 'precious'")
        flip_bit(data("m2"), data("m2").read_bytes().rindex(b"precious"))
        Path("damaged").hardlink_to(data("m2"))
        until("a new file",
              lambda: first.sql(f"INSERT INTO t {rows(50, 3000)}") or Path("damaged").stat().st_nlink == 1)
        self.assert_equal_files(members)

    def test_a_member_is_unhealthy_and_shows_no_old_version_until_it_is_rebuilt(self):
        member = self.alone()
        member.sql(*["INSERT INTO t VALUES (1)"] * 300)
        flip_bit(data("m1"), 8000)
        Path("m1.dgraft/checkpoint").unlink()
        Path("m1.dgraft/checkpoint").mkdir()  # makes the rebuilding fail
        with self.fails("SQLITE_IOERR_DATA"):
            member.open(local=1).sql("SELECT x FROM t")
        until("the status", lambda: not member.status()["healthy"])
        Path("m1.dgraft/checkpoint").rmdir()
        self.assertEqual(member.sql("SELECT sum(x) FROM t"), [300])
        until("health", lambda: member.status()["healthy"])

    def test_damage_in_a_temporary_file_is_not_committed(self):
        member = self.alone()
        member.sql("BEGIN", f"INSERT INTO t {rows(3000, 3000)}")
        flip_bit(next(fd for fd in Path(f"/proc/{member.pid}/fd").iterdir() if "spool" in str(fd.resolve())), 5000)
        with self.fails("SQLITE_IOERR_DATA"):
            member.sql("COMMIT")
        self.assertEqual(member.sql("INSERT INTO t VALUES (1)", "SELECT x FROM t"), [1])

    def test_a_file_that_cannot_grow_fails_calls_until_it_can(self):
        members = first, second, _ = self.cluster()
        second("import resource; resource.setrlimit(resource.RLIMIT_FSIZE, (12 << 20, -1))")
        with self.fails("SQLITE_FULL"):
            second.sql("INSERT INTO t VALUES (zeroblob(30e6))")
        first.sql("INSERT INTO t VALUES (zeroblob(30e6))")
        until("the status", lambda: not second.status()["healthy"])
        second.open("m2", wait_ms=500)
        until("a failure", lambda: second.outcome("SELECT count(*) FROM t") == "SQLITE_FULL")
        second("resource.setrlimit(resource.RLIMIT_FSIZE, (-1, -1))")
        until("the rebuilt file", lambda: second.outcome("SELECT count(*) FROM t") == [1])
        second.open("m2")
        self.assert_equal_files(members)

    def test_a_commit_that_is_half_written_is_done_and_readers_keep_the_old_version(self):
        self.preload("hindered_writes")
        member = self.alone()
        member.sql(f"INSERT INTO t {rows(100, 3000)}")
        Path("same").hardlink_to(data("m1"))
        reader = self.worker().open(local=1)
        before = reader.sql("SELECT x FROM t")
        member.open(local=1, wait_ms=300)
        member("pinned = db.execute('SELECT rowid FROM t')")
        Path("refuse").touch()
        member.outcome("UPDATE t SET x = zeroblob(3000)")  # on a slow machine, the outcome may be unknown
        until("the failure", lambda: "No space" in reader.status()["why"])
        member.sql("PRAGMA shrink_memory")
        with self.fails("SQLITE_IOERR.*"):  # its own view is gone, and must not give zeros or old rows
            member.sql("SELECT x FROM t WHERE rowid = 90")
        self.assertTrue(reader.open(local=1).sql("SELECT x FROM t") == before)
        self.assertEqual(reader.open().outcome("SELECT count(*) FROM t"), "SQLITE_FULL")
        Path("refuse").unlink()
        until("the new version", lambda: reader.outcome("SELECT count(*) FROM t WHERE x = zeroblob(3000)") == [100])
        self.assertTrue(data("m1").samefile("same"))

    def test_local_readers_go_on_while_a_large_commit_is_written(self):
        self.preload("hindered_writes")
        member = self.alone()
        member.sql(f"INSERT INTO t {rows(1000, 3000)}")
        reader = self.worker().open(local=1)
        before = reader.sql("SELECT x FROM t")
        Path("hold").touch()
        member.send("db.execute('UPDATE t SET x = zeroblob(3100)').rowcount")
        until("the writing", Path("held").exists)
        self.assertTrue(reader.open(local=1).sql("SELECT x FROM t") == before)
        Path("hold").unlink()
        self.assertEqual(member.receive(), 1000)
        self.assertEqual(reader.sql("SELECT DISTINCT x FROM t"), [bytes(3100)])

    def test_a_checkpoint_does_not_wait_for_a_save(self):
        member = self.alone(save_after_mib=1000)
        member.sql(*[f"INSERT INTO t {rows(10, 2**20)}"] * 8)
        checkpoint = Path("m1.dgraft/checkpoint")  # has four bytes for each block
        until("the checkpoint", lambda: checkpoint.exists() and checkpoint.stat().st_size > 64 * 1024)
        member.crash()
        self.assertEqual(self.worker().open().sql("PRAGMA integrity_check", "SELECT count(*) FROM t"), [80])

    def test_a_restart_keeps_the_file(self):
        self.alone(save_after_mib=1).end()
        Path("same").hardlink_to(data("m1"))
        for n in range(1, 6):
            member = self.worker().open()
            member.sql(f"INSERT INTO t {rows(600, 3000)}", f"DELETE FROM t WHERE rowid > {100 * n}", "VACUUM")
            before = database_in(data("m1"))
            member.crash() if n % 2 else member.end()
            member = self.worker().open(local=1)
            self.assertEqual(member.sql("SELECT count(*) FROM t"), [100 * n])
            self.assertTrue(database_in(data("m1")) == before and data("m1").samefile("same"))
            member.end()

    def test_lost_and_damaged_files_are_rebuilt(self):
        member = self.alone()
        member.sql("INSERT INTO t VALUES (1)")
        for harm in data("m1").unlink, lambda: flip_bit("m1.dgraft/checkpoint", 81):
            member.end()
            harm()
            member = self.worker().open(local=1)
            self.assertEqual(member.sql("SELECT x FROM t"), [1])

    def test_a_short_absence_needs_no_snapshot(self):
        first, second, third = self.cluster(save_after_mib=1, leaders=1)
        third.end()
        first.sql(*["INSERT INTO t VALUES (1)"] * 1100, f"INSERT INTO t {rows(400, 3000)}")
        until("the snapshots", lambda: all(any(Path(f"m{n}.dgraft/raft").glob("snapshot-*")) for n in (1, 2)))
        third = self.worker().open("m3", save_after_mib=64)
        self.assert_equal_files([first, second, third])
        self.assertEqual(list(Path("m3.dgraft/raft").glob("snapshot*")), [])

    def test_a_reader_outlasts_a_snapshot_and_a_lost_directory_is_filled(self):
        first, second, third = self.cluster(save_after_mib=1, leaders=1)
        first.sql(f"INSERT INTO t {rows(100, 3000)}")
        before = second.sql("PRAGMA cache_size = 2", "BEGIN", "SELECT x FROM t")
        Path("old").hardlink_to(data("m2"))
        second.pause()
        first.sql("DELETE FROM t", f"INSERT INTO t {rows(400, 3000)}")
        until("the log to be dropped", lambda: first.sql("UPDATE t SET x = randomblob(3000)") or all(
            min(Path(f"m{n}.dgraft/raft").glob("log-*")).name > "log-0000000000000002" for n in (1, 3)))
        second.resume()
        self.assertEqual(second.open("m2", db="other").sql("SELECT count(*) FROM t", db="other"), [400])
        self.assertTrue(second.sql("SELECT x FROM t") == before and not data("m2").samefile("old"))
        second.sql("COMMIT")
        third.crash()
        shutil.rmtree("m3.dgraft/raft")
        third = self.worker().open("m3", directory_lost=1)
        third.sql("INSERT INTO t VALUES (1)")
        self.assert_equal_files([first, second, third])
        self.assertTrue(Path("m3.dgraft/data.lost").exists())
