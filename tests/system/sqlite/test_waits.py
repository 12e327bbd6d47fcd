"""Statements wait while their member makes progress, and a slow commit keeps the write lock.

A machine that pauses looks like a member without progress. So each test tries a short `wait_ms` first, and then longer
ones with as much more work. A limit that ignores progress fails them all."""

import os
import select
import socket
import time
from pathlib import Path

from harness import until
from sql_rig import BUILD, Case, Failure, rows, uri

PATIENCES_MS = 500, 2000, 8000


class Waits(Case):
    def cluster_behind_relay(self):
        self.start_relay()
        members = self.cluster(election_timeout_ms=700, leaders="1,2")
        until("member 1 to lead", lambda: members[2].status()["leader"] == 1)
        return members

    def test_a_member_that_is_behind_reads_and_writes(self):
        """Each load takes three times `wait_ms` to arrive."""
        first, _, third = self.cluster_behind_relay()
        self.network("1 3 rate=8000")
        for local, statement in (0, "SELECT x FROM t WHERE x = 0"), (1, "BEGIN IMMEDIATE"):
            for wait_ms in PATIENCES_MS:
                third.open("m3", db="hasty", wait_ms=wait_ms, local=local)
                first.sql(f"INSERT INTO t {rows(wait_ms, 3000)}")
                if (outcome := third.outcome(statement, db="hasty")) == []:
                    break
            self.assertEqual(outcome, [], statement)

    def test_a_slow_commit_keeps_the_write_lock(self):
        """A part of the largest size would take three seconds. A pause of two costs the lock, so it gets more tries."""
        first, _, third = self.cluster_behind_relay()
        self.network("3 1 rate=2800")
        for _ in range(5):
            third.sql("BEGIN IMMEDIATE", f"INSERT INTO t {rows(370, 3000)}")
            third.send("db.commit()")
            time.sleep(0.1)
            first.sql("INSERT INTO t VALUES (1)")
            if third.received_outcome() is None:
                return
        self.fail("every commit was overtaken")

    def test_a_large_commit_keeps_the_write_lock_while_a_part_is_late(self):
        """A busy machine may stretch the pause beyond five seconds, so it gets more tries."""
        first, _, third = self.cluster_behind_relay()
        for attempt in range(3):
            self.network("3 1 rate=2800")
            third.sql("BEGIN IMMEDIATE", f"INSERT INTO t VALUES ('attempt {attempt}.')",
                      f"INSERT INTO t {rows(300, 3000)}")
            third.send("db.commit()")
            until("its first part", lambda mark=f"attempt {attempt}.".encode(): any(
                mark in segment.read_bytes() for segment in Path("m1.dgraft/raft").glob("log-*")))
            third.pause()
            first.send("db.execute('INSERT INTO t VALUES (1)'); None")
            time.sleep(2.8)
            self.network("3 1 rate=0")
            third.resume()
            if (third.received_outcome(), first.received_outcome()) == (None, None):
                return
        self.fail("every commit was overtaken")

    def test_an_impatient_writer_is_refused_during_a_slow_commit(self):
        """SQLite counts only its own sleeps, so each of its 18 tries in a second must fail at once."""
        first, _, third = self.cluster_behind_relay()
        first.open("m1", timeout=1)
        self.network("3 1 rate=2800")
        third.sql("BEGIN IMMEDIATE", f"INSERT INTO t {rows(2000, 3000)}")
        third.send("db.commit()")
        self.assertEqual([first.outcome("INSERT INTO t VALUES (1)") for _ in range(3)], ["SQLITE_BUSY"] * 3)
        self.assertFalse(select.select([third.stdout], [], [], 0)[0], "it has waited for the whole commit")

    def test_an_open_waits_for_a_restart_unless_that_is_stopped(self):
        self.alone().crash()
        self.environment["LD_PRELOAD"] = str(BUILD / "tests/system/sqlite/libheld_start.so")
        member = self.worker()
        del self.environment["LD_PRELOAD"]
        guest = self.worker()
        member.send("db = connect('file:m1?vfs=dgraft')")
        until("the start to be held", lambda: os.path.exists("held"))
        member.pause()
        with self.assertRaises(Failure):
            guest.open(wait_ms=200)
        member.resume()
        for wait_ms in PATIENCES_MS:
            guest.send(f"db = connect({uri(wait_ms=wait_ms)!r})")
            if not select.select([guest.stdout], [], [], 2 * wait_ms / 1000)[0]:
                break
            guest.received_outcome()
        else:
            self.fail("the open does not wait")
        os.remove("held")
        member.receive()
        guest.received_outcome()

    def test_a_failed_hello_names_its_cause(self):
        self.alone()
        with socket.socket(socket.AF_UNIX) as guest:
            guest.connect("m1.dgraft/socket")
            guest.send(bytes(12))
            self.assertIn(b"descriptor of the stub file", guest.recv(4096))
