"""A Caller's waiting questions, timeouts and causes, and its use after a fork."""

import asyncio
import itertools
import os
import pickle
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import dgraft
from harness import PATIENCE, until
from support import make_leader
from test_caller import RAFTCTL, SERVER, Service, ServiceCase
from test_waiting import PATCH

FOR_EVER = 9999


class Waits(ServiceCase):
    def caller(self, timeout: float = PATIENCE) -> dgraft.Caller:
        return self.enterContext(dgraft.Caller(SERVER, timeout=timeout))

    def failure(self, call: Callable[..., Any], *arguments: Any, **options: Any) -> dgraft.NotDone:
        with self.assertRaises(dgraft.NotDone) as raised:
            call(*arguments, **options)
        return pickle.loads(pickle.dumps(raised.exception))

    def test_each_call_has_a_timeout_and_an_outage_is_a_plain_not_done(self) -> None:
        caller = self.caller(FOR_EVER)
        for call in (caller.submit, caller.query, lambda sent, timeout: asyncio.run(caller.submit_async(
                sent, timeout=timeout)), lambda sent, timeout: asyncio.run(caller.query_async(sent, timeout=timeout))):
            error = self.failure(call, b'x', timeout=0.01)
            self.assertEqual((type(error), error.cause), (dgraft.NotDone, dgraft.Cause.UNAVAILABLE))
            self.assertRaisesRegex(ValueError, 'timeout', call, b'x', timeout=0)
        begun = time.monotonic()
        self.assertIn('0.5 s', str(self.failure(self.caller(0.01).query, b'x', timeout=0.5)))
        self.assertGreaterEqual(time.monotonic() - begun, 0.5)
        caller.close()
        self.assertEqual(self.failure(caller.query, b'x').cause, dgraft.Cause.OTHER)

    def test_a_call_that_starts_at_once_has_its_whole_timeout_on_a_busy_machine(self) -> None:
        caller = self.caller()
        with mock.patch('time.monotonic', itertools.count().__next__):
            self.assertIn('0.5 s', str(self.failure(caller.query, b'x', timeout=0.5)))

    def test_refusals_and_timeouts_of_a_wait_have_classes(self) -> None:
        self.serve()
        caller = self.caller()
        with self.assertNoLogs('dgraft', 'ERROR'):
            for call, sent, why in ((caller.query, b'refuse no such job', 'no such job'), (caller.submit, b'no', 'UNK'),
                                    (caller.query, b'refuse', 'refused'), (caller.submit, b'refuse', 'not this')):
                error = self.failure(call, sent)
                self.assertEqual((type(error), error.cause), (dgraft.Refused, dgraft.Cause.REFUSED))
                self.assertIn(why, str(error))
            for asker in caller, self.caller(0.099):
                until('NotYet', lambda: type(self.failure(asker.query, b'await x', timeout=0.1)) is dgraft.NotYet)
        self.assertRaises(dgraft.Refused, self.caller(1).query, b'refuse', timeout=FOR_EVER)

    def test_a_longer_timeout_allows_for_a_slow_query(self) -> None:
        self.serve()
        self.assertEqual(self.caller(0.05).query(b'slow', timeout=PATIENCE), b'slow')

    def test_a_wait_outlasts_the_callers_timeout_and_the_leader(self) -> None:
        states = Service(), Service()
        replicas = self.cluster(*states)
        with ThreadPoolExecutor() as pool, self.caller(0.1) as caller:
            answer = pool.submit(caller.query, b'await x', timeout=PATIENCE)
            for id, state in enumerate(states, 1):  # an election may undo a transfer before the question arrives
                until(f'the question at member {id}', lambda: make_leader(replicas[0], id) or state.postponed)
            self.assertRaises(TimeoutError, answer.result, 0.15)
            replicas[0].submit(b'x', timeout=PATIENCE)
            self.assertEqual(answer.result(), b'await x')

    def test_waiting_coroutines_hold_up_no_command(self) -> None:
        self.serve()
        caller, questions = self.caller(), [b'await x %d' % number for number in range(100)]

        async def run() -> list[bytes]:
            answers = asyncio.gather(*map(caller.query_async, questions))
            await asyncio.to_thread(until, 'all questions', lambda: len(self.state.postponed) == len(questions))
            await caller.submit_async(b'x')
            return await answers

        self.assertEqual(asyncio.run(run()), questions)

    def test_waiting_greenlets_hold_up_no_command(self) -> None:
        self.serve()
        self.ends(self.program(f'''
            import gevent
            caller = dgraft.Caller({SERVER!r}, timeout=PATIENCE)
            jobs = [gevent.spawn(caller.query, b'await x') for _ in range(4)]
            gevent.sleep(0.01)
            jobs.pop().kill()
            caller.submit(b'x')
            assert [job.get() for job in jobs] == [b'await x'] * 3
        ''', first=PATCH), 0)

    def test_cancellation_and_ctrl_c_end_the_question(self) -> None:
        self.serve()
        self.ends(self.program(f'''
            import asyncio, unittest
            caller = dgraft.Caller({SERVER!r}, timeout=0.1)
            signal_the_wait(signal.SIGINT, signal.default_int_handler)
            unittest.TestCase().assertRaises(KeyboardInterrupt, caller.query, b'await x', timeout={FOR_EVER})
            caller.query(b'', timeout=PATIENCE)
            waiter = asyncio.wait_for(caller.query_async(b'await x', timeout={FOR_EVER}), 0.05)
            unittest.TestCase().assertRaises(TimeoutError, asyncio.run, waiter)
            until('both questions to end', lambda: not dgraft._caller_calls._under_way)
        '''), 0)

    def test_a_forked_child_opens_the_caller_again(self) -> None:
        subprocess.run([RAFTCTL, 'key', 'new', 'key'], check=True, capture_output=True)
        self.serve(key_file=os.path.abspath('key'))
        os.link('key', 'copy')
        self.ends(self.program(f'''
            import asyncio, unittest
            test, opened_by = unittest.TestCase(), []
            caller = dgraft.Caller({SERVER!r}, key_file='copy', timeout=PATIENCE)
            caller.submit(b'parent')
            unknown = dgraft.Unknown()
            unknown._retry = dgraft._caller._Ticket(b'x', 1, 1, 1)

            def open_slowly(*arguments, open=dgraft._caller_h.open):
                opened_by.append(threading.current_thread())
                threading.Event().wait(0.01)
                return open(*arguments)

            async def submit_together():
                return await asyncio.gather(*(caller.submit_async(b'child') for _ in range(4)))

            if os.fork() == 0:
                os.mkdir('elsewhere')
                os.chdir('elsewhere')
                os.remove('../copy')
                test.assertRaisesRegex(dgraft.NotDone, 'fork.*copy', caller.submit, b'x')
                test.assertRaisesRegex(dgraft.NotDone, 'fork.*copy', asyncio.run, caller.query_async(b'x'))
                for retry in caller.retry, lambda error: asyncio.run(caller.retry_async(error)):
                    with test.assertRaises(dgraft.Unknown) as raised:
                        retry(unknown)
                    test.assertEqual(raised.exception._retry, unknown._retry)
                os.link('../key', '../copy')
                dgraft._caller_h.open = open_slowly
                test.assertEqual(asyncio.run(submit_together()), [b'child'] * 4)
                test.assertEqual([thread is threading.main_thread() for thread in opened_by], [False])
                caller.close()
                test.assertRaises(dgraft.GivenUp, caller.retry, unknown)
                sys.exit()
            test.assertEqual(os.wait()[1], 0)
            test.assertEqual(caller.query(b'notes'), b'parent' + b',child' * 4)
        '''), 0)
