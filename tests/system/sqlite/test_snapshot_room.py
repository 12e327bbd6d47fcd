"""The log leaves room for the next snapshot. It needs a mount namespace, so run it as a script."""

import json
import os
import shutil
import sqlite3
import unittest
from contextlib import closing
from pathlib import Path

from harness import run, small_disk, until, use_own_mounts
from sql_rig import RAFTCTL, TOOL, data, rows
from test_no_room import COUNT, FULL, MIB, OnSmallDisks, name

VOLUME_MIB, DATABASE_MIB = 150, 28
UPDATE = f"UPDATE t SET x = randomblob({MIB // 2}) WHERE rowid = 2"


class OnTightDisks(OnSmallDisks):
    def start_filled(self, count, **settings):
        members = self.start(count, mib=VOLUME_MIB, **settings)
        self.insert(members[0], DATABASE_MIB)
        return members

    def commit(self, member, statement):
        until("a commit", lambda: member.outcome(statement) == [])

    def insert(self, member, mib):
        for _ in range(2 * mib):
            self.commit(member, f"INSERT INTO t {rows(1, MIB // 2)}")

    def crowd(self, *numbers):
        """Another file leaves room for the log, but none for a snapshot."""
        for n in numbers:
            with open(self.disks[n] / "filler", "ab") as filler:
                size = max(filler.tell() + shutil.disk_usage(self.disks[n]).free - 26 * MIB, 1)
                filler.truncate(size)
                os.posix_fallocate(filler.fileno(), 0, size)

    def write_crowded(self, member, *numbers):
        """Offers a volume of commits, and returns the first failure."""
        for _ in range(2 * VOLUME_MIB):
            self.crowd(*numbers)
            if outcome := member.outcome(UPDATE):
                return outcome
        return None

    def assert_all_resume(self, members):
        for member in members:
            for _ in range(120 // len(members)):  # more than is free without a snapshot
                self.commit(member, UPDATE)
        for member in members:
            self.assertEqual(member.sql("PRAGMA integrity_check"), ["ok"])


class SnapshotRoom(OnTightDisks):
    def test_commits_are_refused_in_time_and_reads_work_after_a_crash(self):
        members = self.start_filled(3)
        self.assertEqual(self.write_crowded(members[0], 1, 2, 3), FULL)
        for member in members:
            member.crash()

        members = [self.worker().open(name(n)) for n in self.disks]
        for member in members:
            self.assertEqual(member.sql(COUNT), [2 * DATABASE_MIB + 1])
        for member in members:
            self.assertEqual(self.write_crowded(member, 1, 2, 3), FULL)
        status = json.loads(run(RAFTCTL, "status", "--json", "--servers", name(1), code=1))
        self.assertEqual(status["writes"], "stopped")
        self.assertLess(status["servers"][0]["status"]["term"], 100, "the members pass the leadership round")

        self.free(1, 2, 3)
        self.assert_all_resume(members)

    def test_the_parts_of_a_refused_commit_give_way_to_the_snapshot(self):
        """The commit exceeds the log's share, and no snapshot fits beside the parts that were sent."""
        self.enterContext(small_disk(Path("disk1").resolve(), 300))
        with closing(sqlite3.connect("plain")) as plain:
            plain.executescript(f"PRAGMA synchronous = OFF; CREATE TABLE t(x); INSERT INTO t {rows(164, MIB // 2)}")
        run(TOOL, "import", "plain", name(1), "--id", "1")
        member = self.worker().open(name(1))
        member.sql(*[UPDATE] * 14)  # 7 MiB of the 22 that the log may have

        self.assertEqual(member.outcome(f"UPDATE t SET x = randomblob({MIB // 2}) WHERE rowid <= 42"), FULL)
        self.commit(member, UPDATE)

    def test_the_draft_of_a_failed_snapshot_gives_way_to_the_next(self):
        member, = self.start_filled(1)
        raft = Path(f"{name(1)}.dgraft/raft")
        (raft / "members.mark").unlink(missing_ok=True)
        (raft / "members.mark").mkdir()  # a snapshot then fails in its last step
        until("a refusal", lambda: member.outcome(UPDATE) == FULL)
        until("the draft", (raft / "snapshot.new").exists)
        (raft / "members.mark").rmdir()
        self.commit(member, UPDATE)

    def test_a_database_that_is_too_large_to_save_takes_deletes(self):
        member, = self.start(1, mib=VOLUME_MIB)
        self.insert(member, VOLUME_MIB * 34 // 100)
        member.sql("PRAGMA secure_delete = OFF")
        self.commit(member, "DELETE FROM t WHERE rowid > 3")  # an earlier snapshot may still hold the free space
        self.commit(member, "VACUUM")
        self.assertLess(data(name(1)).stat().st_size, 2 * MIB)
        self.assert_all_resume([member])


class Minority(OnTightDisks):
    def test_a_crowded_leader_hands_over_and_catches_up_later(self):
        members = first, second, _ = self.start_filled(3, leaders=1)
        self.assertIsNone(self.write_crowded(second, 1))
        self.free(1)
        self.commit(first, UPDATE)
        self.assert_all_resume(members)

    def test_a_member_that_has_crashed_saves_before_it_has_caught_up(self):
        """The leader has a larger volume and makes no snapshot, so it sends only its log."""
        first, _, third = self.start_filled(3, leaders=1, save_after_mib=1000)
        for n in 1, 2:
            run("mount", "-o", "remount,size=1g", self.disks[n])
        self.assertEqual(third.sql(COUNT), [2 * DATABASE_MIB + 1])
        third.crash()
        for _ in range(2 * (VOLUME_MIB - DATABASE_MIB)):
            first.sql(UPDATE)

        third = self.worker().open(name(3))
        self.commit(third, UPDATE)
        servers = json.loads(run(RAFTCTL, "status", "--json", "--servers", name(1), code=None))["servers"]
        self.assertEqual([server["status"]["snapshots"]["installed"] for server in servers], [0, 0, 0])


if __name__ == "__main__":
    use_own_mounts()
    unittest.main()
