"""Futures, gevent, and arguments as Python's users write them."""

import concurrent.futures
import threading
import time

import dgraft
from harness import HOST, PATIENCE
from support import Case, Notes, alone, notes_of

PATCH = "import sys; sys.path.append('/usr/lib/python3/dist-packages'); from gevent import monkey; monkey.patch_all()"

GREENLETS = """
    import concurrent.futures, gevent, unittest

    with alone(Notes(), 'quiet') as replica:  # the hub has nothing else to wait for
        replica.submit(b'', timeout=PATIENCE)
    replicas = [job.get() for job in [gevent.spawn(member(Notes(), id, 2).open) for id in (1, 2)]]
    jobs = [gevent.spawn(replicas[n % 2].submit, b'%d' % n, timeout=PATIENCE) for n in range(200)]
    assert [int(job.get()) for job in jobs] == list(range(200))
    futures = [replicas[0].submit_future(b'x', timeout=PATIENCE) for _ in range(50)]
    assert [future.result() for future in concurrent.futures.as_completed(futures)] == [b'x'] * 50
    for future in (replicas[0].read(lambda _: replicas[0].submit_future(b'y', timeout=PATIENCE)),
                   gevent.get_hub().threadpool.apply(replicas[0].submit_future, (b'y',))):
        assert future.result() == b'y'
    told = []
    logging.getLogger('dgraft').addFilter(lambda _: told.append(gevent.get_hub().main_hub))
    with alone(type('Faulty', (Notes,), {'digest': lambda *_: 1 / 0})(), 'told',
               leader_changed=lambda _: told.append(gevent.get_hub().main_hub) or gevent.sleep(3600)) as replica:
        until('leader_changed', lambda: told)  # a long leader_changed holds back no log line
        replica.submit(b'z', timeout=PATIENCE)
        replica.save(timeout=PATIENCE)
        until('a log line', lambda: len(told) >= 2)
    assert all(told), 'log handlers and leader_changed run in greenlets'
    order = []
    for pause in 0.1, 0:
        dgraft._waiting.tell_program(lambda pause=pause: gevent.sleep(pause) or order.append(pause))
    assert until('both calls', lambda: len(order) == 2 and order) == [0.1, 0]
    replicas[1].backup('backup', timeout=PATIENCE)
    replicas[1].close()
    client = dgraft.Client(harness.address(9), timeout=999)
    for owner, call in [(replicas[0], lambda: replicas[0].read(notes_of, timeout=999)),
                        (client, lambda: client.get('key'))]:
        job = gevent.spawn(unittest.TestCase().assertRaises, dgraft.NotDone, call)
        job.join(0.05)
        assert not job.ready(), 'other greenlets run while it waits'
        owner.close()
        job.get()
"""

LOGGING = """
    import faulthandler, gevent
    faulthandler.dump_traceback_later(PATIENCE, exit=True)
    lines, returned = [], []

    class Remote(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            gevent.sleep(0.001)  # with the handler's lock, as when it writes to a socket
            lines.append((record.name, record.getMessage(), gevent.get_hub().main_hub))

    class Talker(Notes):
        def apply(self, command: bytes) -> bytes:
            logging.getLogger('talk.apply').warning('%s', command.decode())
            return super().apply(command)

    def talk(first: int) -> None:
        for number in range(first, first + 10):
            logging.getLogger('talk').warning('submitting')
            replica.submit(b'%d' % number, timeout=PATIENCE)

    logging.getLogger('talk').addHandler(Remote())
    logging.getLogger('talk').propagate = False
    with alone(Talker()) as replica:
        gevent.joinall([gevent.spawn(talk, first) for first in range(0, 100, 10)], raise_error=True)
        future = replica.read_future(lambda _: logging.getLogger('talk').warning('late') or returned.append(1))
        while not returned:  # the hub does not run
            monkey.get_original('time', 'sleep')(0.01)
        future.result()
        until('all lines', lambda: len(lines) == 201)
        assert [text.encode() for name, text, _ in lines if name == 'talk.apply'] == replica.read(notes_of)
    assert all(in_greenlet for _, _, in_greenlet in lines)
"""

TALKER = """
    import faulthandler, gevent
    faulthandler.dump_traceback_later(PATIENCE, exit=True)
    in_greenlet = []

    class Handler(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            in_greenlet.append(gevent.get_hub().main_hub)

    class Talker(Notes):
        def apply(self, command: bytes) -> bytes:
            logging.getLogger('talk').warning('applying')
            return super().apply(command)

    def talk() -> None:
        with alone(Talker()) as replica:
            replica.submit(b'a', timeout=PATIENCE)

    logging.getLogger('talk').addHandler(handler := Handler())
    logging.getLogger('talk').propagate = False
"""

IN_POOL = """
    gevent.get_hub().threadpool.apply(talk)
    assert until('the line', lambda: in_greenlet) == [True]
"""

WITH_LOCK = """
    with handler.lock:  # as a greenlet holds it that has yielded in the handler
        talk()
    until('the line', lambda: in_greenlet)
"""


class Waiting(Case):
    def test_futures_keep_their_order_beyond_the_limit_of_calls(self):
        commands = [b'%d' % n for n in range(6000)]
        with alone(Notes()) as replica:
            futures = [replica.submit_future(command, timeout=PATIENCE) for command in commands]
            self.assertIsInstance(futures[0], concurrent.futures.Future)
            self.assertEqual([future.result() for future in futures], commands)
            self.assertEqual(replica.read_future(notes_of).result(), commands)
            self.assertIsInstance(replica.read_future(lambda _: 1 / 0).exception(), ZeroDivisionError)
            self.assertEqual(replica.read(lambda _: replica.submit_future(b'inside')).result(), b'inside')
            self.assertRaises(RuntimeError, replica.read, lambda _: replica.submit_future(b'').result())
            added, returned = threading.Event(), threading.Event()
            future = replica.read_future(lambda _: added.wait() and time.sleep(0.1))
            future.add_done_callback(lambda _: returned.wait())
            added.set()
            future.result()  # does not wait for that callback
            returned.set()
        self.assertIsInstance(replica.submit_future(b'closed').exception(), dgraft.NotDone)

    def test_calls_work_under_gevent(self):
        self.ends(self.program(GREENLETS, PATCH), 0)

    def test_calls_work_if_gevent_patches_after_the_import(self):
        self.ends(self.program(GREENLETS, f'import dgraft; {PATCH}'), 0)

    def test_apply_may_log_under_gevent(self) -> None:
        self.ends(self.program(LOGGING, PATCH), 0)

    def test_apply_may_log_if_gevent_patches_after_the_import(self) -> None:
        self.ends(self.program(LOGGING, f'import dgraft; {PATCH}'), 0)

    def test_apply_logs_in_a_greenlet_if_a_pool_thread_opens_the_replica(self) -> None:
        self.ends(self.program(TALKER + IN_POOL, PATCH), 0)

    def test_apply_may_log_if_gevent_leaves_threading_alone(self) -> None:
        self.ends(self.program(TALKER + WITH_LOCK, PATCH.replace('patch_all()', 'patch_all(thread=False)')), 0)


class Arguments(Case):
    def test_members_may_be_a_list_or_a_dict(self):
        address = f'{HOST}:7001'
        for members in [address], (f'1={address}',), {1: address}, {'1': (HOST, 7001)}:
            with alone(Notes(), members=members, leaders=[1]) as replica:
                self.assertEqual([(member.id, member.address) for member in replica.status().members], [(1, address)])

    def test_a_wrong_argument_is_named(self):
        for name, value in [('members', {'a:1'}), ('members', [7001]), ('members', []), ('id', '1'), ('id', 1.0),
                            ('directory', None), ('key_file', 3), ('directory_lost', 'false'), ('admin', 'no'),
                            ('leaders', 1), ('leader_changed', 1), ('leader_changed', lambda: None)]:
            self.assertRaisesRegex((TypeError, ValueError), f'`{name}`', alone, Notes(), **{name: value})
        self.assertRaisesRegex(TypeError, '`servers`', dgraft.Client, None)
        with alone(Notes()) as replica:
            self.assertRaisesRegex(TypeError, '`timeout`', replica.submit, b'', timeout=None)
            self.assertRaisesRegex(TypeError, '`look`', replica.read, 'notes')

    def test_a_method_that_cannot_work_is_named(self):
        async def coroutine(self, argument=None):
            pass

        for name, method in [('apply', coroutine), ('save', coroutine), ('load', coroutine), ('digest', coroutine),
                             ('apply', lambda self: b''), ('apply', lambda self, command: (yield)),
                             ('load', lambda self: None)]:
            self.assertRaisesRegex(TypeError, f'`{name}`', alone, type('State', (Notes,), {name: method})())
