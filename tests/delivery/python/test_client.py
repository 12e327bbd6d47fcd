"""The client, with a real raftd."""

import asyncio
import gc
import os
import signal
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import dgraft
from dgraft._kv import WORKERS_MAX
from harness import PATIENCE, Nodes, address, until
from support import Case

RAFTCTL, RAFTD = (f'{os.environ["DGRAFT_BUILD"]}/tools/{name}/{name}' for name in ('raftctl', 'raftd'))
SERVER = address(1)


class ClientCase(Case):
    def serve(self, *options: str, make: Callable[[Nodes, int], None] = Nodes.format) -> dgraft.Client:
        self.room = self.enterContext(Nodes(RAFTCTL, RAFTD, '.'))
        self.room.raftctl('key', 'new', 'key')
        make(self.room, 1)
        self.raftd = self.room.start(1, '--key', 'key', '--spares', '0', *options)
        until('raftd', lambda: ' ready on ' in self.raftd.log())
        return self.enterContext(dgraft.Client([SERVER], key_file='key', timeout=PATIENCE))


class Client(ClientCase):
    def ask(self, *arguments: str) -> str:
        return self.room.raftctl(*arguments, '--servers', SERVER, '--key', 'key', '--timeout', PATIENCE)

    def test_blocking_calls(self) -> None:
        client = self.serve(make=Nodes.format_at_version_1)
        self.assertIsNone(client.get('missing'))
        pairs = {b'a/\0': b'', b'a/large': os.urandom(2**20), 'a/ü'.encode(): b'\0zero'}
        for key, value in {b'b': b'other', **pairs}.items():
            client.put(key, value)
            self.assertEqual(client.get(key), value)
        self.assertEqual(client.get('a/ü'), b'\0zero')
        self.assertEqual(self.ask('get', 'b').strip(), 'other')
        self.assertEqual(list(client.list('a/').items()), list(pairs.items()))
        self.assertEqual(client.keys(limit=2), list(pairs)[:2])
        self.assertEqual(client.keys(limit=0), [])
        client.delete('b')
        self.assertIsNone(client.get('b'))

        self.assertRaises(TypeError, client.put, 'key', 5)
        self.assertRaises(dgraft.NotDone, client.put, '', 'empty key')
        self.assertRaises(ValueError, client.compare_and_set, 'key', None, None)
        self.assertRaisesRegex(dgraft.NotDone, 'upgrade', client.compare_and_set, 'key', None, '1')
        self.ask('upgrade')
        for expected, value, done, after in ((None, '1', True, b'1'), (None, '2', False, b'1'), ('2', '3', False, b'1'),
                                             ('1', '', True, b''), ('1', None, False, b''), ('', None, True, None)):
            self.assertEqual((client.compare_and_set('key', expected, value), client.get('key')), (done, after))

        def add_one(_: int) -> None:
            while not client.compare_and_set('sum', before := client.get('sum'), str(int(before or 0) + 1)):
                pass

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(add_one, range(20)))
        self.assertEqual(client.get('sum'), b'20')

    def test_asyncio_calls(self) -> None:
        async def run(client: dgraft.Client) -> None:
            pairs = {b'%03d' % number: b'%d' % -number for number in range(300)}
            await asyncio.gather(*(client.put_async(*pair) for pair in pairs.items()))
            self.assertEqual(await client.list_async(), pairs)
            await client.delete_async('000')
            self.assertTrue(await client.compare_and_set_async('001', '-1', 'one'))
            self.assertEqual(await client.keys_async(limit=1), [b'001'])
            self.assertEqual(await client.get_async('001'), b'one')

        asyncio.run(run(self.serve()))

    def test_a_change_without_an_answer_is_unknown(self) -> None:
        self.serve().put('key', 'leader elected')
        with dgraft.Client(SERVER, key_file='key', timeout=0.5) as client:
            def unknown() -> bool:
                """Returns False if the time was up before the change was sent."""
                self.raftd.resume()
                until('a stored value', lambda: client.put('key', 'value') is None, despite=dgraft.Error)
                self.raftd.pause()
                with self.assertRaises(dgraft.Error) as raised:
                    client.put('key', 'perhaps')
                if isinstance(raised.exception, dgraft.Unknown):
                    return True
                self.raftd.resume()
                self.assertEqual(self.ask('get', 'key').strip(), 'value')
                return False

            until('a change that was sent', unknown)

    def test_a_blocking_call_does_not_wait_for_queued_async_calls(self) -> None:
        async def run() -> None:
            async with dgraft.Client(SERVER, timeout=PATIENCE) as client:
                calls = [asyncio.create_task(client.get_async('key')) for _ in range(WORKERS_MAX)]
                await asyncio.sleep(0)
                self.assertRaisesRegex(dgraft.NotDone, 'key', client.get, '')  # the library refuses it without a server
            for end in await asyncio.gather(*calls, return_exceptions=True):
                self.assertRegex(str(end), 'closed|stopped')

        asyncio.run(run())

    def test_closing_ends_calls_and_threads(self) -> None:
        async def run() -> None:
            async with dgraft.Client(SERVER, timeout=999) as client:
                cancelled, waiting = (asyncio.create_task(client.get_async('key')) for _ in range(2))
                await asyncio.sleep(0)
                until('both calls to begin', client._connection.workers.jobs.empty)
                cancelled.cancel()
            with self.assertRaises(dgraft.NotDone):
                await asyncio.wait_for(waiting, PATIENCE)
            self.assertRaises(dgraft.NotDone, client.get, 'key')

        self.assertRaises(dgraft.OpenError, dgraft.Client, SERVER, key_file='missing')
        asyncio.run(run())
        until('the threads to end',
              lambda: gc.collect() >= 0 and 'dgraft' not in [thread.name for thread in threading.enumerate()])

    def test_ctrl_c_and_fork(self) -> None:
        process = self.program(f'''
            client = dgraft.Client({SERVER!r}, timeout=999)
            if os.fork() == 0:
                try:
                    client.get('key')
                except dgraft.NotDone as error:
                    sys.exit(str(error))
            os.wait()
            signal_the_wait(signal.SIGINT, signal.default_int_handler)
            client.get('key')
        ''')
        self.assertRegex(self.ends(process, -signal.SIGINT)[1], '(?s)forked.*KeyboardInterrupt')
