#!/usr/bin/env python3
"""scenes.py FOLDER [--long] [--old SERVICE] [--old-client CLIENT] [CLASS...]: tests caller.h with real processes.

FOLDER has the programs of this folder. --long runs many more commands under 20 kills, and a crowd of 10,000. --old and
--old-client name a caller_service and a caller_client that were built against the last release, for Versions.
"""
import argparse
import os
import sys
import time
import unittest
from pathlib import Path

from harness import address, run, until
from service import (DONE, GIVEN_UP, NOT_DONE, NOT_YET, OTHER, QUERY, REFUSED, REPLY_LOST, SUBMIT, UNAVAILABLE, UNKNOWN,
                     Service, call, numbers)

parser = argparse.ArgumentParser(usage=__doc__)
parser.add_argument("folder", type=os.path.abspath)
parser.add_argument("--long", action="store_true")
parser.add_argument("--old", type=os.path.abspath)
parser.add_argument("--old-client", type=os.path.abspath)
given, chosen = parser.parse_known_args()
PROGRAMS = Path(given.folder)
MIB = 2**20


class Scene(unittest.TestCase):
    def service(self, count=3, **options):
        return self.enterContext(Service(PROGRAMS / "caller_service", PROGRAMS / "caller_client", count, **options))

    def started(self, count=3, **options):
        service = self.service(count, **options)
        service.start_all()
        return service

    def expect(self, outcome, end, why="", **fields):
        self.assertEqual((outcome.end, {name: getattr(outcome, name) for name in fields}), (end, fields), outcome)
        self.assertIn(why, outcome.why)
        return outcome

    def expect_calls_to_work(self, caller):
        total = self.expect(call(caller, "submit 0 echo 100"), DONE, reply_size=100).total
        self.expect(call(caller, "query 0 total"), DONE, total=total)

    def retry(self, caller, unknown, command):
        def ended():
            outcome = call(caller, "retry", unknown.ticket, 0, command)
            return outcome.end != UNKNOWN and outcome
        return until("a retry to end", ended)

    def leave_unknown(self, service, caller, command):
        """Submits a command "hold" with a caller that has a short timeout. It is done after this has returned."""
        service.hold()
        unknown = until("a command to be sent",
                        lambda: (one := call(caller, "submit 0", command)).end != NOT_DONE and one)
        self.expect(unknown, UNKNOWN)
        until("the command to arrive", lambda: (service.directory / "held").exists()
              or call(caller, "retry", unknown.ticket, 0, command) is None)
        service.release()
        return unknown


class Kills(Scene):
    def run_kills(self, commands, kills, in_flight=0, **options):
        """Eight processes submit, with two threads or so many asynchronous calls each.

        Most kills hit the leader, and all of them fall in the load.
        """
        service = self.started(**options)
        callers = [service.caller(timeout=300 if i % 2 else 10000) for i in range(8)]

        def done():
            return sum(int(caller.ask("done")) for caller in callers)

        for i, caller in enumerate(callers):
            caller.ask(*(("flood", in_flight * i, in_flight) if in_flight else ("load", 2 * i, 2, 0)))
        for kill in range(kills + 1):
            goal = done() + commands // (kills + 1) + 1
            until("more commands", lambda: done() >= goal)
            if kill < kills:
                leader = service.leader()
                service.start(leader if kill % 4 != 3 else leader % 3 + 1)
        counts = [numbers(caller, "join")[0] for caller in callers]
        self.assertGreater(min(counts), 0)
        self.assertEqual(service.tallies(), {(sum(counts), 0)})
        print(f"{sum(counts)} commands, {kills} kills, each applied once", file=sys.stderr)

    def test_each_command_is_applied_once(self):
        self.run_kills(*((100000, 20) if given.long else (4000, 4)))

    def test_each_command_is_applied_once_with_1024_in_flight(self):
        self.run_kills(*((2000000, 20) if given.long else (60000, 2)), in_flight=1024)

    def test_each_command_is_applied_once_to_a_state_on_disk(self):
        self.run_kills(*((10000, 10) if given.long else (1000, 3)), commit=True)

    def test_a_caller_notices_that_the_leader_died_with_its_request(self):
        service = self.started()
        caller = service.caller()
        waits = []
        # A request is repeated after 150 ms. On a busy machine two waits in three are shorter than that. If the caller
        # did not notice, one in ten would be: the kill may fall between two requests.
        while len(waits) < 12 or 3 * sum(wait < 150 for wait in waits) <= len(waits):
            self.assertLess(len(waits), 60, waits)
            waits.append(service.time_failover(caller))

    def test_a_command_that_waits_through_another_leaders_term_is_applied_once(self):
        """Member 2 refuses it for the upgrade, so the caller submits it anew. Member 1 still has the first copy."""
        service = self.service(version=2)
        for n in service.ids:
            service.start(n, nap=60 if n == 1 else 0)
        service.transfer(1)
        asker, caller = service.caller(), service.caller()
        self.expect_calls_to_work(asker)
        self.expect_calls_to_work(caller)
        asker.ask("many 64 query 0 nap")
        time.sleep(0.3)  # if these pauses are too short, the test only passes more easily
        caller.ask("begin submit 0 echo 0")
        time.sleep(0.3)
        until("the upgrade", lambda: numbers(service.members[1], "upgrade") == (DONE,))
        service.transfer(2)
        self.expect(call(caller, "end"), DONE)
        service.transfer(1)
        asker.ask("gather")
        self.expect(call(caller, "query 0 total"), DONE, total=3)  # it waits behind all that member 1 has
        self.assertEqual(service.tallies(), {(3, 0)})

    def test_each_leader_has_a_higher_term(self):
        service = self.started()
        terms = []
        for _ in range(3):
            service.transfer(service.leader() % 3 + 1)
            (_, term), = until("one term", lambda: len(seen := service.statuses()) == 1 and seen)
            terms.append(term)
        self.assertTrue(0 < terms[0] < terms[1] < terms[2], terms)


class Calls(Scene):
    def test_messages_may_have_one_mib(self):
        service = self.started()
        caller = service.caller()
        self.expect(call(caller, "submit", MIB, "echo", MIB), DONE, total=1, reply_size=MIB, lost=0)
        self.expect(call(caller, "query", MIB, "echo", MIB), DONE, reply_size=MIB)
        self.expect(call(caller, "submit 0 echo", MIB + 1), DONE, total=2, reply_size=0, lost=REPLY_LOST)
        self.expect(call(caller, "query 0 echo", MIB + 1), NOT_DONE, str(MIB))
        self.expect(call(caller, "query 0 echo 0"), DONE, reply_size=0)
        self.assertEqual(service.tallies(), {(2, 0)})
        for member in service.members.values():
            member.crash()  # the caller refuses these by itself
        self.expect(call(caller, "submit", MIB + 1, "echo 0"), NOT_DONE, str(MIB))
        self.expect(call(caller, "query", MIB + 1, "echo 0"), NOT_DONE, str(MIB))

    def test_many_large_replies_at_once_all_arrive(self):
        service = self.started(1)
        callers = [service.caller(), service.caller()]
        for _ in range(2):
            for caller in callers:
                caller.ask("many 64 submit 0 echo", MIB)
            self.assertEqual([caller.ask("gather") for caller in callers], ["64", "64"])

    def test_a_query_can_refuse(self):
        refused = self.expect(call(self.started(1).caller(), "query 0 riddle"), NOT_DONE, reply_size=0)
        self.assertEqual(refused.why, "there is no such question")

    def test_a_refused_command_never_reaches_the_log(self):
        service = self.started(1)
        caller = service.caller()
        self.assertEqual(self.expect(call(caller, "submit 0 forbidden"), NOT_DONE).why, "there is no such command")
        self.expect(call(caller, "submit 0 echo 0 permitted"), DONE, total=1)
        stored = b"".join(path.read_bytes() for path in (service.directory / "n1").rglob("*") if path.is_file())
        self.assertEqual((b"permitted" in stored, b"forbidden" in stored), (True, False))

    def test_a_slow_query_causes_no_election(self):
        service = self.started()
        caller = service.caller()
        for _ in range(3):  # a busy machine can cause one, but a query that stops heartbeats always does
            self.expect_calls_to_work(caller)
            before = until("one term", lambda: len(seen := service.statuses()) == 1 and seen)
            self.expect(call(caller, "query 0 slow"), DONE)
            if service.statuses() == before:
                return
        self.fail("each slow query has changed the term")

    def test_another_program_refuses(self):
        service = self.started(1, program="counter")
        wrong = service.caller(program="queue")
        self.expect(call(wrong, "submit 0 echo 0"), NOT_DONE, '"counter"')
        self.expect(call(wrong, "query 0 total"), NOT_DONE, '"counter"')
        self.expect(call(service.caller(program="counter"), "submit 0 echo 0"), DONE, total=1)
        self.expect(call(service.caller(), "submit 0 echo 0"), DONE, total=2)

    def test_each_kind_of_call_needs_its_callback(self):
        service = self.started(1, without="accept")
        caller = service.caller()
        self.expect(call(caller, "submit 0 echo 0"), NOT_DONE, "`accept`")
        self.expect(call(caller, "query 0 total"), DONE, total=0)
        service.start_all(without="query")
        self.expect(call(caller, "submit 0 echo 0"), DONE, total=1)
        self.expect(call(caller, "query 0 total"), NOT_DONE, "`query`")
        service.start_all(without="accept")  # a late copy could reach a later start that has the callback
        self.expect(call(caller, "submit 0 echo 0"), UNKNOWN, "`accept`")

    def test_one_given_server_is_enough_without_admin(self):
        service = self.started(admin=2)
        follower = service.leader() % 3 + 1
        caller = service.caller(servers=address(follower))
        self.expect_calls_to_work(caller)
        service.transfer(follower)
        self.expect_calls_to_work(caller)
        service.members[follower].crash()
        self.expect_calls_to_work(caller)

    @unittest.skipUnless((PROGRAMS / "caller_client_shared").exists(), "this build has no shared library")
    def test_the_shared_library_has_callers(self):
        service = self.service(1)
        service.start_all(path=PROGRAMS / "caller_service_shared")
        self.expect_calls_to_work(service.caller(PROGRAMS / "caller_client_shared"))

    def test_calls_work_whenever_the_leader_has_the_callbacks(self):
        service = self.service()
        service.start(1, without="accept,query")
        service.start(2)
        service.start(3)
        service.transfer(2)
        lasting = service.caller()
        for leader in 2, 3:
            service.transfer(leader)
            self.expect_calls_to_work(lasting)
            self.expect_calls_to_work(service.caller(servers=address(1)))
        service.transfer(1)
        self.expect(call(service.caller(timeout=500), "submit 0 echo 0"), NOT_DONE)
        service.transfer(2)
        self.expect_calls_to_work(lasting)
        self.assertEqual(service.tallies(), {(5, 0)})


class Versions(Scene):
    def test_callers_of_both_versions_work_with_leaders_of_both(self):
        service = self.service()
        service.start(1, given.old)
        service.start(2)
        service.start(3)
        callers = [service.caller(given.old_client), service.caller()]
        for leader in 1, 2:
            service.transfer(leader)
            for caller in callers:
                self.expect_calls_to_work(caller)
                self.expect(call(caller, "query", MIB, "echo", MIB), DONE, reply_size=MIB)
                self.expect(call(caller, "submit 0 forbidden"), NOT_DONE, "there is no such command")
        self.assertEqual(service.tallies(), {(4, 0)})

    def test_members_are_upgraded_under_the_load_of_both_callers(self):
        service = self.service()
        service.start_all(path=given.old)
        callers = [service.caller(given.old_client), service.caller()]
        for worker, caller in enumerate(callers):
            caller.ask("load", 2 * worker, 2, 0)

        def work_under_each_leader():
            for leader in service.ids:
                service.transfer(leader)
                for caller in callers:
                    goal = int(caller.ask("done")) + 10
                    until("more commands", lambda: int(caller.ask("done")) >= goal)
            self.assertEqual([member.ask("refused") for member in service.members.values()], ["0"] * 3)

        for n in service.ids:
            work_under_each_leader()
            service.start(n)
        work_under_each_leader()
        done = sum(numbers(caller, "join")[0] for caller in callers)
        self.assertEqual(service.tallies(), {(done, 0)})

    def test_busy_callers_of_both_versions_work_with_leaders_of_both(self):
        service = self.service(key="key.cluster")
        run(PROGRAMS / "raftctl", "key", "new", "key.cluster", cwd=service.directory)
        run(PROGRAMS / "raftctl", "key", "callers", "key.cluster", "key.callers", cwd=service.directory)
        service.start(1, given.old)
        service.start(2)
        service.start(3)
        callers = [service.caller(client, key=key) for client in (given.old_client, None)
                   for key in ("key.cluster", "key.callers")]
        for i, caller in enumerate(callers):
            caller.ask("flood", 1024 * i, 1024)
        for leader in 1, 2, 1:
            service.transfer(leader)
            for caller in callers:
                goal = int(caller.ask("done")) + 3000
                until("more commands", lambda: int(caller.ask("done")) >= goal)
        done = sum(numbers(caller, "join")[0] for caller in callers)
        self.assertEqual(service.tallies(), {(done, 0)})

    def test_a_retry_learns_the_outcome_from_the_other_version(self):
        service = self.service()
        service.start(1, given.old)
        service.start(2)
        service.start(3)
        clients = {1: given.old_client, 2: None}
        for total, (first, second) in enumerate([(1, 2), (2, 1)], 1):
            service.transfer(first)
            unknown = self.leave_unknown(service, service.caller(clients[first], timeout=500), "hold 0")
            until("the command to be applied", lambda: service.tallies() == {(total, 0)})
            service.transfer(second)
            self.expect(self.retry(service.caller(clients[second]), unknown, "hold 0"), DONE, total=total)
        self.assertEqual(service.tallies(), {(2, 0)})


class Threads(Scene):
    def test_a_retry_learns_the_outcome_while_other_threads_go_on(self):
        service = self.started()
        caller = service.caller(timeout=1000)
        unknown = self.leave_unknown(service, caller, "hold 5000")
        until("the command to be applied", lambda: service.tallies() == {(1, 0)})
        caller.ask("load 0 256 0")
        until("more commands than a session remembers", lambda: int(caller.ask("done")) > 1000)
        learned = {"total": 1, "reply_size": 5000, "lost": 0}
        self.expect(self.retry(caller, unknown, "hold 5000"), DONE, **learned)
        self.expect(self.retry(service.caller(), unknown, "hold 5000"), DONE, **learned)
        service.members[service.leader()].crash()
        self.expect(self.retry(caller, unknown, "hold 5000"), DONE, **learned)
        done, _ = numbers(caller, "join")
        self.assertEqual(service.tallies(), {(1 + done, 0)})

    def test_a_short_call_ends_in_time_behind_a_queue_of_long_ones(self):
        service = self.started(1)
        caller = service.caller(timeout=3_600_000)
        service.hold()
        caller.ask("many 200 submit 0 hold 0")
        service.await_held()
        for _ in range(3):
            until("a call that is not sent", lambda: numbers(caller, "timed 100", SUBMIT, "echo 0")[0] == NOT_DONE)
        service.release()
        self.assertEqual(caller.ask("gather"), "200")

    def test_blocking_and_asynchronous_calls_with_cancels_and_closes(self):
        service = self.started(1)
        said = run(PROGRAMS / "caller_mix", service.servers, 200 if given.long else 16)
        done, cancelled, doubted = map(int, said.split())
        self.assertEqual(service.tallies(), {(done, 0)})
        self.assertTrue(done and cancelled and doubted, said)

    def end_during_call(self, how):
        service = self.started(1)
        caller = service.caller()
        service.hold()
        caller.ask("begin submit 0 hold 10")
        service.await_held()
        caller.ask(how)
        unknown = self.expect(call(caller, "end"), UNKNOWN)
        service.release()
        self.expect(self.retry(service.caller(), unknown, "hold 10"), DONE, total=1, reply_size=10)
        return caller, unknown

    def test_stop_ends_calls_and_refuses_later_ones(self):
        caller, unknown = self.end_during_call("stop")
        self.expect(call(caller, "submit 0 echo 0"), NOT_DONE)
        self.expect(call(caller, "query 0 total"), NOT_DONE)
        self.expect(call(caller, "retry", unknown.ticket, "0 hold 10"), GIVEN_UP)

    def test_close_ends_calls_and_leaves_their_session_open(self):
        self.end_during_call("close")

    def test_a_child_cannot_use_or_disturb_a_caller(self):
        service = self.started(1)
        caller = service.caller(timeout=500)
        unknown = self.leave_unknown(service, caller, "hold 0")
        self.expect(call(caller, "fork submit 0 echo 0"), NOT_DONE, "fork")
        self.expect(call(caller, "fork query 0 total"), NOT_DONE, "fork")
        self.expect(call(caller, "fork retry", unknown.ticket, "0 hold 0"), GIVEN_UP)
        self.expect(self.retry(caller, unknown, "hold 0"), DONE, total=1)
        self.expect(call(caller, "retry 0 0 0 0 hold 0"), NOT_DONE)
        self.assertEqual(service.tallies(), {(1, 0)})


class Crowd(Scene):
    def test_a_crowd_ends_only_the_sessions_of_idle_callers(self):
        size = 10000 if given.long else 4400  # more than all sessions
        service = self.started(1)
        member = service.members[1]
        idle, hasty = [service.caller() for _ in range(3)], service.caller(timeout=500)
        for caller in idle:
            self.expect(call(caller, "submit 0 echo 0"), DONE)
        unknown = self.leave_unknown(service, hasty, "hold 0")
        until("the command to be applied", lambda: service.tallies() == {(4, 0)})
        service.hold()
        until("the member's own command to be sent", lambda: numbers(member, "hold")[0] == UNKNOWN)
        service.await_held()
        service.release()
        for _ in range(size // 200):
            with service.caller() as crowd:
                crowd.ask("crowd 200")
        self.assertEqual(numbers(member, "retry"), (DONE, 5, 1000))
        self.expect(self.retry(hasty, unknown, "hold 0"), GIVEN_UP)
        # On a busy machine one may learn too late that its session has ended, and its command is then UNKNOWN.
        done = [call(caller, "submit 0 echo 0").end for caller in idle].count(DONE)
        self.assertGreater(done, 0)
        self.assertEqual(service.tallies(), {(size + 5 + done, 0)})


class Waiters(Scene):
    def test_waiters_survive_a_kill_of_the_leader(self):
        service = self.started()
        caller = service.caller()

        def await_waiters():
            until("the leader to keep all waiters", lambda: service.members[service.leader()].ask("waiting") == "200")

        caller.ask("many 200 query 0 await 0 1")
        await_waiters()
        service.members[service.leader()].crash()
        await_waiters()
        self.expect(call(caller, "submit 0 add 0 1"), DONE, total=1)
        self.assertEqual(caller.ask("gather"), "200")

    def test_only_a_call_that_is_not_done_has_a_cause(self):
        service = self.started(1)
        caller = service.caller()

        def hasty(kind, text):
            """A busy machine may look like an outage."""
            return until("an answer in time",
                         lambda: (one := numbers(caller, "timed 100", kind, text)) != (NOT_DONE, UNAVAILABLE) and one)

        self.assertEqual(numbers(caller, "timed 0", SUBMIT, "echo 0"), (DONE, OTHER))
        self.assertEqual(numbers(caller, "timed 0", SUBMIT, "nonsense"), (NOT_DONE, REFUSED))
        self.assertEqual(numbers(caller, "timed 0", QUERY, "nonsense"), (NOT_DONE, REFUSED))
        self.assertEqual(hasty(QUERY, "await 0 1"), (NOT_DONE, NOT_YET))
        service.hold()
        self.assertEqual(hasty(SUBMIT, "hold 0"), (UNKNOWN, OTHER))
        service.members[1].crash()
        self.assertEqual(numbers(caller, "timed 100", QUERY, "await 0 1"), (NOT_DONE, UNAVAILABLE))
        self.assertEqual(numbers(service.caller(), "timed 100", SUBMIT, "echo 0"), (NOT_DONE, UNAVAILABLE))


class Keys(Scene):
    def with_keys(self, count, **options):
        """Returns a service with the files of two keys, and no member."""
        service = self.service(count, key="old.cluster", **options)
        for name in "old", "new":
            run(PROGRAMS / "caller_keys", "make", name, cwd=service.directory)
        return service

    def test_the_callers_key_allows_calls_and_the_brief_status_only(self):
        service = self.with_keys(1)
        for admin in 1, 2:
            service.start_all(admin=admin)
            caller = service.caller(key="old.callers")
            self.expect(call(caller, "submit", MIB, "echo", MIB), DONE, reply_size=MIB)
            self.expect(call(caller, "query", MIB, "echo", MIB), DONE, reply_size=MIB)
            run(PROGRAMS / "caller_keys", "try", "old.callers", address(1), cwd=service.directory)
        self.expect_calls_to_work(service.caller(key="old.cluster"))
        self.expect(call(service.caller(key="new.callers", timeout=300), "submit 0 echo 0"), NOT_DONE, "callers' key")
        self.expect(call(service.caller(timeout=300), "submit 0 echo 0"), NOT_DONE, "key")
        self.assertEqual(service.tallies(), {(3, 0)})

    def test_an_open_caller_follows_a_change_of_keys(self):
        service = self.with_keys(3)
        folder = service.directory
        both = folder / "both.cluster"
        both.touch(0o600)
        both.write_text("".join((folder / f"{key}.cluster").read_text() for key in ("new", "old")))
        service.start_all()
        caller = service.caller(key="old.callers")
        self.expect_calls_to_work(caller)
        service.start_all(key="both.cluster")
        self.expect_calls_to_work(caller)
        (folder / "new.callers").rename(folder / "old.callers")
        service.start_all(key="new.cluster")
        self.expect_calls_to_work(caller)
        self.assertEqual(service.tallies(), {(3, 0)})


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "--verbose", *chosen])
