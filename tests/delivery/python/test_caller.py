"""The class Caller, and the methods that serve it."""

import asyncio
import json
import os
import pickle
import re
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import dgraft
from dgraft import _replica_h
from harness import PATIENCE, TOP, address, until
from support import Case, Notes, make_leader, member, notes_of

SERVER = address(1)
RAFTCTL = f'{os.environ["DGRAFT_BUILD"]}/tools/raftctl/raftctl'


class Service(Notes, dgraft.Accepting, dgraft.Queryable):
    """Some commands and questions make it misbehave."""

    def __init__(self) -> None:
        super().__init__()
        self.may_apply = threading.Event()  # the command "slow"
        self.postponed: set[bytes] = set()

    def accept(self, command: bytes, version: int) -> Any:
        if command == b'refuse':
            raise dgraft.Refused('not this command')
        if command == b'raise':
            raise SystemExit('no way')
        return {b'no': f'UNKNOWN in version {version}', b'long': 'ü' * 999, b'empty': '', b'true': True}.get(command)

    def apply(self, command: bytes) -> bytes:
        if command == b'slow':
            self.may_apply.wait(PATIENCE)
        if command.startswith(b'as in C'):
            _replica_h.reply(b'a reply', 7)
        return super().apply(command) * (2**20 if command == b'huge' else 1)

    def query(self, question: bytes) -> Any:
        if question.startswith(b'refuse'):
            raise dgraft.Refused(question[7:].decode())
        if question.startswith(b'await ') and question.split()[1] not in self.notes:
            self.postponed.add(question)
            raise dgraft.NotYet
        if question == b'slow':
            time.sleep(0.1)
        if question == b'raise':
            raise KeyError('no way')
        return {b'notes': b','.join(self.notes), b'none': None, b'text': 'text'}.get(question, question)


class ServiceCase(Case):
    def serve(self, state: Any = None, **options: Any) -> dgraft.Replica[Any]:
        self.state = Service() if state is None else state
        replica = self.enterContext(member(self.state, 1, 1, **options))
        if state is None:
            self.addCleanup(self.state.may_apply.set)
        return replica


class Caller(ServiceCase):
    def caller(self, timeout: float = PATIENCE, **options: Any) -> dgraft.Caller:
        return self.enterContext(dgraft.Caller(SERVER, timeout=timeout, **options))

    def test_results_and_answers_of_any_size(self) -> None:
        self.serve(program='notes')
        caller = self.caller(program='notes')
        for size in 0, 63, 64, 65, 2**20:
            sent = os.urandom(size)
            result = caller.submit(sent)
            self.assertEqual((result, result.reply, caller.query(sent)), (sent, b'', sent))
        for sent in b'as in C', b'as in C'.ljust(63):
            result = caller.submit(sent)
            self.assertEqual((result, result.reply), (sent, b'a reply'))
        self.assertEqual(caller.query(b'none'), b'')
        self.assertRaises(dgraft.ResultLost, caller.submit, b'huge')
        self.assertRaisesRegex(dgraft.NotDone, 'large', caller.submit, bytes(2**20 + 1))
        self.assertRaises(TypeError, caller.submit, 'text')
        self.assertRaisesRegex(dgraft.NotDone, 'notes', self.caller(1, program='other').submit, b'x')
        self.assertRaises(dgraft.OpenError, dgraft.Caller, SERVER, key_file='missing')

    def test_refusals_and_exceptions_fail_only_their_call(self) -> None:
        replica, caller = self.serve(), self.caller()
        with self.assertLogs('dgraft', 'ERROR') as logs:
            for command, why in 2 * ((b'no', 'UNKNOWN in version 1'), (b'long', 'ü{150}'), (b'empty', 'refused'),
                                     (b'true', 'not bool'), (b'raise', 'SystemExit: no way')):
                self.assertRaisesRegex(dgraft.NotDone, why, caller.submit, command)
            for question in 2 * (b'raise', b'text'):
                self.assertRaisesRegex(dgraft.NotDone, 'exception', caller.query, question)
        self.assertEqual([record.exc_info[0] for record in logs.records], [TypeError, SystemExit, KeyError, TypeError])
        replica.submit(b'no')
        caller.submit(b'yes')
        self.assertEqual(caller.query(b'notes'), b'no,yes')
        self.assertRaisesRegex(RuntimeError, 'wait for itself', replica.read, lambda _: caller.query(b''))

    def test_methods_that_only_have_the_names_serve_no_caller(self) -> None:
        class Old(Notes):
            accept, query = Service.accept, Service.query

        replica, caller = self.serve(Old()), self.caller(1)
        self.assertFalse(replica._options.accept or replica._options.query)
        self.assertRaises(dgraft.NotDone, caller.submit, b'x')
        self.assertEqual(replica.read(notes_of), [])

    def test_coroutines_are_refused(self) -> None:
        async def method(*arguments: object) -> None:
            pass

        for name in 'accept', 'query':
            self.assertRaisesRegex(TypeError, name, member, type('Async', (Service,), {name: method})(), 1, 1)

    def test_any_caller_can_retry_an_unknown_command(self) -> None:
        replica, hasty = self.serve(), self.caller(0.5)

        def submit() -> dgraft.Unknown:
            with self.assertRaises(dgraft.Unknown) as raised:
                hasty.submit(b'slow')
            return raised.exception

        unknown = pickle.loads(pickle.dumps(until('a command that was sent', submit, despite=dgraft.NotDone)))
        with self.assertRaises(dgraft.Unknown) as again:
            self.caller(9999).retry(unknown, timeout=0.05)
        hasty.close()
        self.assertRaises(dgraft.GivenUp, hasty.retry, unknown)
        self.assertRaises(dgraft.NotDone, hasty.submit, b'x')
        self.state.may_apply.set()
        self.assertEqual(self.caller().retry(unknown), b'slow')
        self.assertEqual(asyncio.run(self.caller().retry_async(again.exception)), b'slow')
        self.assertEqual(replica.read(notes_of), [b'slow'])
        self.assertRaises(ValueError, replica.retry, unknown)
        self.assertRaises(ValueError, self.caller().retry, dgraft.Unknown())

    def test_threads_and_asyncio_follow_the_leader_and_its_term_grows(self) -> None:
        replicas, caller = self.cluster(Service(), Service(), Service()), self.caller()
        commands = [b'%0100d' % number for number in range(200)]

        async def run() -> list[bytes]:
            self.assertEqual(await caller.query_async(b'question'), b'question')
            return await asyncio.gather(*map(caller.submit_async, commands[100:]))

        make_leader(replicas[0], 1)
        term = replicas[0].status().term
        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(list(pool.map(caller.submit, commands[:100])), commands[:100])
        make_leader(replicas[0], 2)
        self.assertEqual(asyncio.run(run()), commands[100:])
        self.assertEqual(sorted(replicas[2].read(notes_of)), commands)
        self.assertGreater(replicas[2].status().term, term)

    def test_ctrl_c(self) -> None:
        process = self.program(f'''
            caller = dgraft.Caller({SERVER!r}, timeout=999)
            signal_the_wait(signal.SIGINT, signal.default_int_handler)
            caller.submit(b'x')
        ''')
        self.assertRegex(self.ends(process, -signal.SIGINT)[1], 'KeyboardInterrupt')

    def test_a_process_that_exits_without_close_ends_its_session(self) -> None:
        def sessions() -> Any:
            command = [RAFTCTL, 'status', '--json', '--servers', SERVER, '--timeout', str(PATIENCE)]
            return json.loads(subprocess.check_output(command))['servers'][0]['status']['sessions']

        self.serve()
        for closed, last in enumerate(['pass', 'with contextlib.suppress(dgraft.NotDone): caller.submit(b"no")'], 1):
            self.ends(self.program(f'''
                caller = dgraft.Caller({SERVER!r}, timeout=PATIENCE)
                caller.submit(b'x')
                {last}
            ''', first='import contextlib'), 0)
            until('the end of the session', lambda: sessions()['closed'] == closed)

    def test_the_example_of_the_guide(self) -> None:
        blocks = re.findall(r'^```python\n(.*?)^```', (TOP / 'docs/python.md').read_text(), re.M | re.S)
        service, client = (next(block for block in blocks if word in block) for word in ('Accepting', 'Caller'))
        printed: list[object] = []
        names: dict[str, Any] = {'print': lambda *values: printed.extend(values)}
        exec(blocks[0].partition('\nmembers = ')[0] + service, names)
        self.serve(names['Service'](), key_file=dgraft.ensure_key('cluster.key'))
        exec(re.sub(r"'127\.0\.0\.1:[^']*'", f'{SERVER!r}, timeout={PATIENCE}', client), names)
        self.assertEqual(printed, [b'added', b'5'])
