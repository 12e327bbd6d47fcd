"""Three members: the write token, and commits without a majority."""

import time

from harness import run, until
from sql_rig import DAY_MS, NOT_DONE, RAFTCTL, TOOL, UNKNOWN, Case, Failure


class Members(Case):
    def test_any_member_writes_without_a_busy_handler(self):
        members = self.cluster()
        members[0].sql("CREATE VIRTUAL TABLE f USING fts5(x)",
                       "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO f VALUES ('word ' || random()); END")
        for n in range(12):
            members[n % 3].open(f"m{n % 3 + 1}", timeout=0).sql("INSERT INTO t VALUES (random())")
            self.assertEqual(members[(n + 1) % 3].sql("SELECT count(*) FROM f('word')"), [n + 1])
        self.assert_equal_files(members)
        members[2].crash()  # with the write token
        members[0].sql("DELETE FROM t")

    def test_a_long_transaction_is_not_overtaken(self):
        self.stop_log_time()
        first, second, third = self.cluster()

        def ask_in_vain():
            """BUSY comes only after the holder has answered. So it keeps the token: see test_sql_rules.c."""
            for pause in 0, 0.3:  # after which the member asks again
                time.sleep(pause)
                with self.fails("SQLITE_BUSY"):
                    third.sql("BEGIN IMMEDIATE")

        first.sql("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)")
        third.open("m3", timeout=0, wait_ms=DAY_MS)
        ask_in_vain()
        second.send("db.execute('INSERT INTO t VALUES (2)').rowcount")
        third.crash()
        third = self.worker().open("m3", timeout=0, wait_ms=DAY_MS)
        self.assertEqual(third.sql("SELECT x FROM t"), [])
        ask_in_vain()
        first.sql("COMMIT")
        second.receive()
        self.assertEqual(third.sql("SELECT x FROM t"), [1, 2])

    def test_a_steady_writer_starves_nobody(self):
        self.stop_log_time()
        first, second, _ = self.cluster()
        first.send("while True: db.execute('INSERT INTO t VALUES (0)')")
        second.sql(*["INSERT INTO t VALUES (1)"] * 20)
        second.open("m2", timeout=0)

        def try_once():
            try:
                return second.sql("BEGIN", "SELECT count(*) FROM t", "INSERT INTO t VALUES (1)", "COMMIT") == []
            except Failure:
                second("db.rollback()")
        for _ in range(3):
            until("a program that sleeps by itself", try_once)

    def test_the_write_token_is_given_for_a_silent_holder_unless_the_log_shows_that_it_runs(self):
        self.start_relay()
        _, second, third = self.cluster(leaders="1")
        until("member 1 to lead", lambda: second.status()["leader"] == 1)
        second.open(db="hasty", timeout=0)
        self.network("2 3 cut=1", "3 2 cut=1")
        time.sleep(6)

        def commits_beside_a_waiter():
            """A busy machine may cost the holder its token."""
            third.sql("BEGIN IMMEDIATE", "INSERT INTO t VALUES (3)")
            refused = second.outcome("INSERT INTO t VALUES (2)", db="hasty") == "SQLITE_BUSY"
            return third.outcome("COMMIT") == [] and refused

        def gifts():
            return run(RAFTCTL, "log", "m2", "--decoder", f"{TOOL} decode").count("GIVE member=3")

        until("a commit of member 3", commits_beside_a_waiter)
        until("an idle holder", lambda: third.sql("INSERT INTO t VALUES (3)") == [] and second.status()["turn"] == 3)
        third.crash()
        time.sleep(5.1)
        before = gifts()
        second.sql("INSERT INTO t VALUES (2)")
        self.assertEqual(gifts(), before + 1)

    def test_a_paused_writer_loses_the_write_token_and_its_commit(self):
        members = first, second, _ = self.cluster()
        first.sql("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)")
        first.pause()
        second.sql("INSERT INTO t VALUES (2)")
        first.resume()
        with self.fails(NOT_DONE):
            first.sql("COMMIT")
        self.assertEqual(first.sql("INSERT INTO t VALUES (3)", "SELECT x FROM t"), [2, 3])
        self.assert_equal_files(members)

    def test_calls_without_a_majority_fail_in_time_and_are_settled(self):
        """Every limit but the connections' own `wait_ms` is a day."""
        members = first, *others = self.cluster(wait_ms=DAY_MS)
        first.open(db="local", local=1, wait_ms=300, timeout=86400).open(db="hasty", wait_ms=300, timeout=86400)

        def commit_in_vain():
            """Returns False if the time was up before the commit was sent."""
            for other in others:
                other.resume()
            self.assertEqual(first.sql("BEGIN IMMEDIATE", "ROLLBACK", "SELECT x FROM t"), [])
            first.sql("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)", db="local")
            for other in others:
                other.pause()
            self.assertIn(outcome := first.outcome("COMMIT", db="local"), (UNKNOWN, NOT_DONE))
            return outcome == UNKNOWN

        until("a commit that was sent", commit_in_vain)
        for db, statement in ("hasty", "SELECT x FROM t"), ("local", "DELETE FROM t"):
            with self.fails(NOT_DONE):
                first.sql(statement, db=db)
        self.assertIn("member", first.sql("PRAGMA dgraft_error", db="hasty")[0])
        self.assertEqual(first.sql("SELECT x FROM t", db="local"), [])
        for other in others:
            other.resume()
        settled = first.sql("SELECT x FROM t")
        self.assertEqual(others[0].sql("INSERT INTO t VALUES (2)", "SELECT x FROM t"), settled + [2])
        self.assert_equal_files(members)

    def test_a_commit_that_is_still_on_its_way_is_fenced(self):
        """The commit must be sent before its member crashes, and must not arrive before that has started again and has
        read. If that race is lost, the commit is delayed for longer."""
        self.start_relay()
        first, second, _ = self.cluster(election_timeout_ms=2000, leaders=1)
        for delay_ms in 1500, 3000, 6000, 12000, 24000, 48000:
            second.sql("DELETE FROM t", "INSERT INTO t VALUES (1)")
            until("member 1 to lead", lambda: second.status()["leader"] == 1)
            second.sql("BEGIN", "INSERT INTO t VALUES (randomblob(900))")
            self.network(f"2 1 delay={delay_ms}")
            before = self.carried_bytes(2, 1)
            second.send("db.commit()")
            time.sleep(delay_ms / 8000)
            second.crash()
            was_sent = self.carried_bytes(2, 1) > before + 900
            self.network("2 1 delay=0")
            second = self.worker().open("m2")
            settled = second.sql("SELECT length(x) FROM t")
            time.sleep(delay_ms / 1000)
            self.assertEqual(first.sql("SELECT length(x) FROM t"), settled)
            if was_sent and settled == [1]:
                return
        self.fail("no commit was on its way")

    def test_local_reads_need_a_majority_only_after_a_crash(self):
        first, second, third = self.cluster()
        first.sql("INSERT INTO t VALUES (1)")
        second.crash()
        third.crash()
        first.end()
        first = self.worker().open(local=1)
        self.assertEqual(first.sql("SELECT x FROM t"), [1])
        first.crash()
        for _ in range(2):
            first = self.worker().open(local=1, wait_ms=200)
            with self.fails(NOT_DONE):
                first.sql("SELECT x FROM t")
            first.end()
        self.worker().open("m2")
        self.assertEqual(self.worker().open(local=1).sql("SELECT x FROM t"), [1])
