"""COMMIT finds out what happened, and the first read after a guest's death is final."""

import time

from harness import until
from sql_rig import DAY_MS, NOT_DONE, Case, rows


class Outcomes(Case):
    def follower_behind_relay(self):
        """Returns the leader and member 2."""
        self.start_relay()
        first, second, _ = self.cluster(election_timeout_ms=700, leaders="1,3")
        until("member 1 to lead", lambda: second.status()["leader"] == 1)
        return first, second

    def test_a_commit_that_times_out_ends_as_stored_or_not_stored(self):
        first, second = self.follower_behind_relay()
        second.open("m2", db="hasty", local=1, wait_ms=50)
        for fault, cure in ("delay=700", "delay=0"), ("cut=1", "cut=0"):
            second.sql("DELETE FROM t", "INSERT INTO t VALUES (1)")
            until("the write lock", lambda: second.outcome("BEGIN IMMEDIATE", db="hasty") == [])
            second.sql("INSERT INTO t VALUES (2)", db="hasty")
            self.network(f"2 1 {fault}")
            second.send("hasty.commit()")
            time.sleep(0.7)
            self.network(f"2 1 {cure}")
            outcome = second.received_outcome()
            self.assertIn((outcome, first.sql("SELECT x FROM t")), ((None, [1, 2]), (NOT_DONE, [1])))

    def test_a_guest_that_dies_before_its_commit_is_read_commits_nothing(self):
        member, guest = self.alone(), self.worker().open(guest=1)
        guest.sql("BEGIN", f"INSERT INTO t {rows(5, 1000)}")
        member.pause()
        guest.send("db.commit()")
        time.sleep(0.2)
        guest.crash()
        member.resume()
        self.assertEqual(member.sql("BEGIN IMMEDIATE", "COMMIT", "SELECT count(*) FROM t"), [0])

    def test_a_read_fences_the_commit_of_a_dead_guest(self):
        """The commit is delayed on its way to the leader, and the read overtakes it."""
        first, second = self.follower_behind_relay()
        guest = self.worker().open("m2", guest=1)
        guest.sql("INSERT INTO t VALUES (1)", "BEGIN", "INSERT INTO t VALUES (2)")
        self.network("2 1 delay=700")
        guest.send("db.commit()")
        time.sleep(0.13)
        self.network("2 1 delay=0")
        guest.crash()
        settled = second.sql("SELECT x FROM t")
        time.sleep(0.7)
        self.assertEqual(first.sql("SELECT x FROM t"), settled)

    def test_the_commit_of_a_dead_guest_is_not_sent_again(self):
        first, second = self.follower_behind_relay()
        guest = self.worker().open("m2", guest=1, wait_ms=DAY_MS)
        guest.sql("INSERT INTO t VALUES (1)", "BEGIN", "INSERT INTO t VALUES (2)")
        self.network("2 1 cut=1")
        guest.send("db.commit()")
        time.sleep(0.13)
        guest.crash()
        second.open("m2", db="local", local=1, wait_ms=50, timeout=0)
        until("the guest's write lock to end", lambda: second.outcome("BEGIN IMMEDIATE", db="local") != "SQLITE_BUSY")
        second("local.close()")
        self.network("2 1 cut=0")
        time.sleep(0.3)
        self.assertEqual((first.sql("SELECT x FROM t"), second.sql("SELECT x FROM t")), ([1], [1]))
