"""Members on small disks that run full. It needs a mount namespace, so run it as a script."""

import json
import os
import re
import unittest
from pathlib import Path

from harness import fill_disk, run, small_disk, until, use_own_mounts
from same_files import database_in
from sql_rig import MEMBERS, RAFTCTL, Case, Failure, data, rows, uri

FULL = "SQLITE_FULL"
COUNT = "SELECT count(*) FROM t"
MIB = 2**20
ROOM_REMEDIES = "free some space|free disk space for its state"  # the second while a commit waits for the reserve


def name(n):
    return f"disk{n}/m"


def saved_bytes():
    """The member may remove a snapshot while this runs."""
    return sum(path.stat().st_size for path in Path("disk1").rglob("snapshot-*"))


class OnSmallDisks(Case):
    def start(self, count, mib=100, **settings):
        """Returns that many members, each on a disk of its own, whose table t has one row."""
        self.disks = {n: self.enterContext(small_disk(Path(f"disk{n}").resolve(), mib)) for n in range(1, count + 1)}
        if count > 1:
            run(RAFTCTL, "key", "new", "key")
            settings |= {"members": MEMBERS, "key": "key"}
        members = [self.worker() for _ in self.disks]
        for n, member in enumerate(members, 1):
            member.send(f"db = connect({uri(name(n), id=n, **settings)!r})")
        for member in members:
            member.receive()
        members[0].sql("CREATE TABLE t(x)", "INSERT INTO t VALUES (1)")
        for n, member in enumerate(members, 1):
            self.assertEqual(member.sql(COUNT), [1])
            until("the next segment", lambda: len(list(Path(f"{name(n)}.dgraft/raft").glob("log-*"))) > 2)
        return members

    def fill(self, *numbers):
        for n in numbers:
            fill_disk(self.disks[n])

    def free(self, *numbers):
        for n in numbers:
            (self.disks[n] / "filler").unlink()

    def await_write(self, member):
        until("a write", lambda: member.outcome("INSERT INTO t VALUES (1)") != FULL)


class NoRoom(OnSmallDisks):
    def test_an_only_member_reads_after_kills_and_restarts_on_a_full_disk(self):
        member, = self.start(1)
        member.sql(f"INSERT INTO t {rows(1500, 3000)}")
        self.assertTrue(Path(f"{name(1)}.dgraft/checkpoint").exists())
        Path("disk1/same").hardlink_to(data(name(1)))
        for stop in "crash", "crash", "end", "crash", "end":
            self.fill(1)
            self.assertEqual(member.outcome("INSERT INTO t VALUES (2)"), FULL)
            self.assertEqual(member.sql(COUNT), [1501])
            getattr(member, stop)()
            self.fill(1)
            member = self.worker().open(name(1))
            self.assertEqual(member.sql(COUNT), [1501])
        self.assertTrue(data(name(1)).samefile("disk1/same"))
        self.free(1)
        self.await_write(member)
        self.assertEqual(member.sql("PRAGMA integrity_check", COUNT), [1502])

    def test_an_only_member_reads_after_a_kill_that_follows_large_changes(self):
        member, = self.start(1, mib=200)
        member.sql(f"INSERT INTO t {rows(500, 3000)}")
        for count, *statements in ((2501, f"INSERT INTO t {rows(2000, 3000)}"),
                                   (1501, "DELETE FROM t WHERE rowid > 1501", "VACUUM"),
                                   (4401, "DELETE FROM t WHERE rowid > 1001", "VACUUM",
                                    f"INSERT INTO t {rows(3400, 3000)}"),
                                   (1, "DELETE FROM t WHERE rowid > 1", "VACUUM")):
            member.sql(*statements)
            self.fill(1)
            member.crash()
            self.fill(1)
            member = self.worker().open(name(1))
            self.assertEqual(member.sql(COUNT), [count])
            self.free(1)
            until("room", lambda: member.outcome("UPDATE t SET x = x + 1 WHERE rowid = 1") != FULL)

    def test_a_local_read_does_not_go_back_if_a_full_disk_stops_the_replay(self):
        member, = self.start(1, election_timeout_ms=100)
        member.end()
        checkpoint = Path(f"{name(1)}.dgraft/checkpoint")
        early, size = checkpoint.read_bytes(), data(name(1)).stat().st_size
        member = self.worker().open(name(1))
        member.sql("UPDATE t SET x = randomblob(4050)", f"UPDATE t SET x = randomblob({6 * MIB})")
        member.crash()
        checkpoint.write_bytes(early)  # as after a power failure; the replay makes the file whole at the first update
        os.truncate(data(name(1)), size)
        for unfinished in Path("disk1").rglob("*.new"):  # the start would free their space, which may be enough
            unfinished.unlink()
        self.fill(1)
        member = self.worker().open(name(1), local=1)
        self.assertEqual(member.outcome("SELECT length(x) FROM t"), FULL)
        self.free(1)
        until("the last version", lambda: member.outcome("SELECT length(x) FROM t") == [6 * MIB])

    def test_a_local_read_does_not_go_back_if_a_full_disk_stops_a_rebuild(self):
        member, = self.start(1, election_timeout_ms=100)
        member.sql(f"INSERT INTO t {rows(4000, 3000)}")
        member.crash()
        Path(f"{name(1)}.dgraft/checkpoint").unlink()
        self.fill(1)
        for _ in range(2):
            member = self.worker().open(name(1), local=1)
            self.assertEqual(member.outcome(COUNT), FULL)
            member.crash()
        self.free(1)
        self.assertEqual(self.worker().open(name(1)).sql(COUNT), [4001])
        self.assertFalse(Path(f"{name(1)}.dgraft/rebuilding").exists())

    def crash_as_during_a_load(self, free_mib):
        """Returns the directory, whose file has what its snapshot has, and no checkpoint."""
        member, = self.start(1, members=MEMBERS.split(",")[0])
        member.sql(f"INSERT INTO t {rows(4000, 3000)}")
        run(RAFTCTL, "snapshot", "--servers", name(1))
        directory = Path(f"{name(1)}.dgraft")
        until("the snapshot", lambda: any(directory.glob("raft/snapshot-*")))
        member.crash()
        (directory / "checkpoint").unlink()
        self.fill(1)
        os.truncate("disk1/filler", Path("disk1/filler").stat().st_size - free_mib * MIB)
        return directory

    def test_an_old_file_gives_its_room_to_a_snapshot_with_its_commits(self):
        self.crash_as_during_a_load(free_mib=9)  # for a segment that the start may begin, but not for the file's 16 MiB
        member = self.worker().open(name(1))
        until("the rebuilt file", lambda: member.outcome(COUNT) == [4001])

    def test_an_old_file_gives_no_room_to_a_damaged_snapshot(self):
        directory = self.crash_as_during_a_load(free_mib=1)
        with max(directory.glob("raft/snapshot-*")).open("r+b") as file:
            os.pwrite(file.fileno(), b"damage", 5 * MIB)
        self.assertEqual(self.worker().open(name(1)).outcome(COUNT), FULL)
        self.assertTrue((directory / "data.old").exists())

    def test_a_database_without_a_checkpoint_is_rebuilt_from_the_reserve(self):
        member, = self.start(1, election_timeout_ms=100)
        for _ in range(4):
            member.crash()
            Path(f"{name(1)}.dgraft/checkpoint").unlink(missing_ok=True)
            self.fill(1)
            member = self.worker().open(name(1))
            self.assertEqual(member.sql(COUNT), [1])

    def test_a_start_that_fails_for_another_cause_leaves_the_reserve_alone(self):
        member, = self.start(1)
        member.end()
        folder = Path(f"{name(1)}.dgraft")
        (folder / "raft/state").rename(folder / "state")
        (folder / "raft/state").mkdir()
        (folder / "checkpoint").unlink()  # otherwise the failed start writes it again
        self.fill(1)
        changed = (folder / "reserve").stat().st_mtime_ns
        with self.assertRaises(Failure):
            self.worker().open(name(1))
        self.assertEqual((folder / "reserve").stat().st_mtime_ns, changed)

    def test_a_database_that_fills_all_disks_stays_readable(self):
        members = self.start(3, mib=64)
        count = 1
        while (outcome := members[0].outcome(f"INSERT INTO t {rows(100, 3000)}")) == []:
            count += 100
        self.assertEqual(outcome, FULL)
        for member in members:
            self.assertEqual(member.sql(COUNT), [count])
        self.fill(1, 2, 3)
        for member in members:
            member.crash()
        members = [self.worker().open(name(n)) for n in self.disks]
        for member in members:
            self.assertEqual((member.sql(COUNT), member.outcome("DELETE FROM t")), ([count], FULL))

    def test_a_running_log_goes_on_in_the_reserve_and_leaves_some_for_starts(self):
        first, _, third = self.start(3, leaders=1)
        update = "UPDATE t SET x = randomblob(50000)"
        reserve = Path(f"{name(3)}.dgraft/reserve")
        first.sql(update)
        self.assertEqual(third.sql(COUNT), [1])
        self.fill(3)
        while reserve.stat().st_size > 3 * MIB:
            first.sql(update)
            self.assertEqual(third.sql("SELECT x FROM t"), first.sql("SELECT x FROM t"))
        for _ in range(80):
            first.sql(update)
        until("a full log", lambda: "has halted" in third.status()["why"])
        self.assertGreater(reserve.stat().st_size, MIB)
        third.crash()
        self.fill(3)
        self.assertEqual(self.worker().open(name(3), local=1).sql(COUNT), [1])
        self.free(3)
        until("a whole reserve", lambda: reserve.stat().st_size > 4 * MIB)

    def test_a_full_member_keeps_its_file_while_the_others_write(self):
        first, second, third = self.start(3, leaders=1)
        Path("disk3/same").hardlink_to(data(name(3)))
        self.fill(3)
        self.assertEqual(third.outcome("INSERT INTO t VALUES (2)"), FULL)
        for _ in range(20):  # more than a restart frees
            second.sql(f"INSERT INTO t {rows(200, 3000)}")
        self.assertEqual(third.outcome(COUNT), FULL)
        self.assertIn("No space", until("the cause", lambda: third.status()["why"]))
        seen = third.open(name(3), db="local", local=1).sql(COUNT, db="local")
        for stop in "crash", "end":
            getattr(third, stop)()
            self.fill(3)
            third = self.worker().open(name(3), local=1)
            self.assertGreaterEqual(third.sql(COUNT), seen)
            self.assertEqual(third.sql("PRAGMA integrity_check"), ["ok"])
        self.free(3)
        self.await_write(third.open(name(3)))
        self.assertEqual(first.sql(COUNT), [4002])
        self.assertEqual(database_in(data(name(3))), database_in(data(name(1))))
        self.assertTrue(data(name(3)).samefile("disk3/same"))

    def test_writes_stop_before_the_logs_of_a_majority_run_full(self):
        members = first, *_ = self.start(3, leaders=1)
        self.fill(2, 3)
        outcomes = (first.outcome("UPDATE t SET x = randomblob(50000)") for _ in range(1000))
        self.assertEqual(next(filter(None, outcomes)), FULL)
        status = json.loads(run(RAFTCTL, "status", "--json", "--servers", name(1), code=1))
        self.assertEqual(status["writes"], "stopped")
        advised = {cause["member"] for cause in status["causes"] if re.search(ROOM_REMEDIES, cause["text"])}
        self.assertEqual(advised, {2, 3}, status)
        self.fill(1)
        first.crash()
        members[0] = self.worker().open(name(1))
        for member in members:
            self.assertEqual(member.sql(COUNT), [1])
        self.free(1, 2)
        self.await_write(members[0])

    def test_a_member_that_has_just_started_knows_that_the_majority_is_full(self):
        first, *_ = self.start(3, leaders=2)
        self.fill(2, 3)
        until("a refusal", lambda: first.outcome("UPDATE t SET x = randomblob(9)") == FULL)
        outcomes = []
        for _ in range(8):
            first.crash()
            first = self.worker().open(name(1))
            outcomes.append(first.outcome("UPDATE t SET x = randomblob(100000)"))
        self.assertEqual(outcomes, [FULL] * 8)

    def test_a_member_that_catches_up_through_a_vacuum_frees_the_space(self):
        first, _, third = self.start(3, mib=200, leaders=1)
        first.sql(f"INSERT INTO t {rows(3000, 3000)}")
        self.assertEqual(third.sql(COUNT), [3001])
        third.crash()
        first.sql("DELETE FROM t", "VACUUM")
        self.worker().open(name(3), local=1)
        until("a short file", lambda: data(name(3)).stat().st_size < MIB)

    def test_space_comes_back_after_a_vacuum(self):
        member, = self.start(1, mib=400, save_after_mib=1)
        member.sql(f"INSERT INTO t {rows(40, MIB)}")
        until("a save", lambda: saved_bytes() > 10 * MIB, despite=FileNotFoundError)
        member.sql("PRAGMA secure_delete = OFF", "DELETE FROM t", "VACUUM")
        until("a small save", lambda: saved_bytes() < MIB, despite=FileNotFoundError)
        self.assertLess(data(name(1)).stat().st_blocks * 512, MIB)


if __name__ == "__main__":
    use_own_mounts()
    unittest.main()
