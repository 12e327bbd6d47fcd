"""A Caller in an event loop, at its limits and at exit, and the whole package when threads are short."""

import asyncio
import time
from unittest import mock

import dgraft
from dgraft import _caller_h, _replica_h
from harness import PATIENCE
from support import Notes, alone
from test_caller import SERVER, ServiceCase

FOR_EVER = 9999


def no_threads():
    return mock.patch('threading.Thread.start', side_effect=RuntimeError("can't start new thread"))


class Loop(ServiceCase):
    def caller(self):
        return self.enterContext(dgraft.Caller(SERVER, timeout=FOR_EVER))

    def test_waiters_share_one_thread_and_cancelled_ones_hold_nothing(self):
        self.serve()
        self.ends(self.program(f'''
            import asyncio
            async def main(caller):
                waiters = []
                for _ in range(5):  # more than may wait
                    for waiter in waiters:
                        waiter.cancel()
                    waiters = [asyncio.create_task(caller.query_async(b'await x')) for _ in range(1000)]
                    await asyncio.create_task(caller.query_async(b'after them'))
                assert len(os.listdir('/proc/self/task')) == 2
                await caller.submit_async(b'x')
                assert await asyncio.gather(*waiters) == [b'await x'] * 1000
            asyncio.run(main(dgraft.Caller({SERVER!r}, timeout=PATIENCE)))
        '''), 0)

    def test_calls_beyond_the_limit_wait_for_room_until_their_timeout(self):
        caller = self.caller()

        async def run():
            large = bytes(2**20)
            fillers = [asyncio.create_task(caller.submit_async(large)) for _ in range(64)]
            patient = asyncio.create_task(caller.submit_async(b'patient'))
            await asyncio.sleep(0)
            begun = time.monotonic()
            with self.assertRaisesRegex(dgraft.NotDone, 'could start'):
                await caller.submit_async(b'late', timeout=0.05)
            self.assertRaisesRegex(dgraft.NotDone, 'could start', caller.submit, b'late', timeout=0.05)
            self.assertGreaterEqual(time.monotonic() - begun, 0.1)

            for filler in fillers:
                filler.cancel()
            await asyncio.wait(fillers)
            self.serve()
            await patient

        asyncio.run(run())
        self.assertEqual(caller.query(b'notes'), b'patient')

    def test_a_retry_that_cannot_start_stays_unknown(self):
        caller, unknown = self.caller(), dgraft.Unknown()
        unknown._retry = dgraft._caller._Ticket(b'x', 1, 2, 3)
        with mock.patch.object(_caller_h, 'call_async', return_value=_replica_h.BUSY):
            for retry in caller.retry, lambda error, timeout: asyncio.run(caller.retry_async(error, timeout=timeout)):
                with self.assertRaises(dgraft.Unknown) as raised:
                    retry(unknown, timeout=0.01)
                self.assertEqual(raised.exception._retry, unknown._retry)

    def test_the_timeout_includes_opening_after_a_fork(self):
        self.ends(self.program(f'''
            import asyncio, unittest
            test, caller = unittest.TestCase(), dgraft.Caller({SERVER!r}, timeout=0.05)
            dgraft._caller_h.open = lambda *_: threading.Event().wait()
            for call in caller.submit, lambda command: asyncio.run(caller.submit_async(command)):
                if os.fork() == 0:
                    signal.alarm(PATIENCE // 2)
                    test.assertRaisesRegex(dgraft.NotDone, 'still being opened', call, b'x')
                    sys.exit()
                test.assertEqual(os.wait()[1], 0)
        '''), 0)

    def test_an_exit_awaits_every_done_while_daemon_threads_call(self):
        self.serve()
        output, errors = self.ends(self.program(f'''
            import asyncio, contextlib
            caller = dgraft.Caller({SERVER!r}, timeout={FOR_EVER})

            def keep_calling(call):
                while True:
                    with contextlib.suppress(dgraft.Error):
                        call(b'y')
                    threading.Event().wait(0.001)

            loop = asyncio.new_event_loop()
            loop.set_exception_handler(lambda *_: None)  # for the tasks that never end
            waiters = [loop.create_task(caller.query_async(b'await x')) for _ in range(1000)]
            for call in caller.submit, lambda command: asyncio.run(caller.submit_async(command)):
                threading.Thread(target=keep_calling, args=[call], daemon=True).start()
            loop.run_until_complete(caller.query_async(b'after them'))
        ''', first='import atexit; atexit.register(lambda: print(len(dgraft._caller_calls._under_way)))'), 0)
        self.assertEqual((output, errors), ('0\n', ''))

    def test_the_thread_keeps_its_state_where_a_fork_needs_that_and_close_frees_it(self):
        self.serve()
        self.ends(self.program(f'''
            import weakref
            local, marks = threading.local(), []
            def mark_thread(*_):
                marks.append(weakref.ref(vars(local).setdefault('mark', Notes())))
            dgraft._caller_calls.bytes_at = mark_thread
            with dgraft.Caller({SERVER!r}, timeout=PATIENCE) as caller:
                caller.query(b'')
                caller.query(b'')
                assert (marks[0]() is not None) == (sys.version_info < (3, 12))
            assert marks[1]() is None
        '''), 0)


class Shortage(ServiceCase):
    def test_a_client_keeps_the_places_of_its_pool(self):
        async def run():
            with no_threads():
                self.assertRaisesRegex(dgraft.NotDone, 'thread', client.get, '')
                for _ in range(100):
                    with self.assertRaisesRegex(dgraft.NotDone, 'thread'):
                        await asyncio.wait_for(client.get_async(''), PATIENCE)
            with self.assertRaisesRegex(dgraft.NotDone, 'key'):  # the library refuses it without a server
                await asyncio.wait_for(client.get_async(''), PATIENCE)

        with dgraft.Client(SERVER) as client:
            asyncio.run(run())

    def test_a_replica_can_be_opened_and_operated_afterwards(self):
        replica = alone(Notes())
        with no_threads():
            self.assertRaises(dgraft.NotDone, replica.open)
            self.assertRaises(dgraft.OpenError, asyncio.run, replica.open_async())
            self.assertRaises(dgraft.NotDone, replica.restore, 'backup')
        with replica:
            with no_threads():
                self.assertRaises(dgraft.NotDone, replica.save)
                replica.submit(b'x', timeout=PATIENCE)
            replica.save(timeout=PATIENCE)

    def test_opening_is_not_done_if_the_library_cannot_start_its_own_threads(self):
        self.ends(self.program('''
            import ctypes, unittest
            def set_default_stack(size):
                libc, attributes = ctypes.CDLL(None), ctypes.create_string_buffer(128)
                libc.pthread_attr_init(attributes)
                libc.pthread_attr_setstacksize(attributes, ctypes.c_size_t(size))
                assert libc.pthread_setattr_default_np(attributes) == 0

            openers = (lambda: alone(Notes()).open(), lambda: dgraft.Caller('localhost:7001'),
                       lambda: dgraft.Client('localhost:7001'))
            threading.stack_size(2**23)  # Python's threads still start
            for opener in openers:
                set_default_stack(2**60)
                unittest.TestCase().assertRaisesRegex(dgraft.NotDone, 'thread', opener)
                set_default_stack(2**23)
                opener().close()
        '''), 0)
        with self.assertRaises(dgraft.OpenError) as raised:
            dgraft.Caller('no port')
        self.assertNotIsInstance(raised.exception, dgraft.NotDone)
        with mock.patch('subprocess.run', side_effect=BlockingIOError):
            self.assertRaises(dgraft.NotDone, dgraft.check, Notes, [b'x'])
