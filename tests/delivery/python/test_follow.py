"""dgraft.publish, Caller.query_at and Caller.follow."""

import asyncio
import os
import pickle
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import dgraft
from dgraft import Cursor, _caller_calls
from harness import PATIENCE, TOP, address, until
from support import make_leader
from test_caller import SERVER, Service, ServiceCase
from test_waiting import PATCH

FOR_EVER = 9999


class Publisher(Service):
    """Each word TOPIC=SIZE of a command is an event."""

    def apply(self, command: bytes) -> bytes:
        for word in command.split():
            topic, size = word.split(b'=')
            dgraft.publish(topic.decode(errors='surrogateescape'), b'\0' * int(size))
        super().apply(command)
        return b'%d %d' % (dgraft.context().index, dgraft.context().time_ns)


def take(feed: dgraft.Feed[Any], count: int) -> list[Any]:
    """Returns the events of the next pages, until there are so many."""
    events: list[Any] = []
    while len(events) < count:
        events += next(feed).events
    return events


def topics(feed: dgraft.Feed[dgraft.Event], count: int) -> list[str]:
    return [event.topic for event in take(feed, count)]


def await_calls(count: int) -> None:
    until(f'{count} calls in progress', lambda: len(_caller_calls._under_way) == count)


class Follow(ServiceCase):
    def start(self, **options: Any) -> dgraft.Caller:
        self.replica = self.serve(Publisher(), **options)
        return self.enterContext(dgraft.Caller(SERVER, timeout=PATIENCE))

    def test_now_is_the_time_of_the_call(self) -> None:
        caller = self.start()
        caller.submit(b'a/early=0')
        feed = caller.follow('a/')
        index, time_ns = map(int, caller.submit('a/ü=2 b=1 '.encode() + b'a/\xff=0').split())

        first = next(feed)
        self.assertEqual((first.events, first.reset, first.ready), ([], False, True))
        expected = [('a/ü', b'\0\0', index, time_ns), ('a/\udcff', b'', index, time_ns)]
        self.assertEqual(take(feed, 2), expected)
        for cursor in str(first.cursor), list(first.cursor), pickle.loads(pickle.dumps(first.cursor)):
            self.assertEqual(take(caller.follow(b'a/', cursor), 2), expected)

    def test_a_consumer_resumes_after_any_page(self) -> None:
        caller = self.start()
        caller.submit(b'early=0')
        answer, cursor = caller.query_at(b'notes')
        self.assertEqual(answer, b'early=0')
        for number in range(4):
            caller.submit(b'%da=100000 %db=100000' % (number, number))
        caller.submit(b'large=1048576')

        pages = []
        while len(pages) < 5:
            page = next(caller.follow('', cursor))
            pages.append([event.topic for event in page.events])
            cursor = page.cursor
        self.assertEqual(pages, [['0a', '0b'], ['1a', '1b'], ['2a', '2b'], ['3a', '3b'], ['large']])
        self.assertRaisesRegex(dgraft.Refused, 'no way', caller.query_at, b'refuse no way')

    def test_a_quiet_page_renews_the_cursor_and_an_old_one_is_a_gap(self) -> None:
        caller = self.start(feed_mib=1)
        feed = caller.follow('quiet')
        old = next(feed).cursor
        for _ in range(6):
            caller.submit(b'loud=300000')  # more than a quarter of the events that the member keeps
            page = next(feed)
            self.assertEqual(page.events, [])
        caller.submit(b'quiet=0')
        self.assertEqual(topics(caller.follow('quiet', page.cursor), 1), ['quiet'])

        for cursor in old, (old.cluster ^ 1, old.index):
            with self.assertRaises(dgraft.Gap) as raised:
                next(caller.follow('loud', cursor))
            self.assertEqual(raised.exception.cause, dgraft.Cause.GAP)

    def test_events_come_once_across_a_change_of_leader(self) -> None:
        replicas = self.cluster(Publisher(), Publisher(), Publisher())
        caller = self.enterContext(dgraft.Caller([address(id) for id in (1, 2, 3)], timeout=PATIENCE))
        with ThreadPoolExecutor(1) as pool, caller.follow() as feed:
            found = pool.submit(topics, feed, 3)
            for id in 1, 2, 3:
                make_leader(replicas[0], id)
                caller.submit(b'%d=0' % id)
            self.assertEqual(found.result(PATIENCE), ['1', '2', '3'])

    def test_only_an_outage_that_outlasts_the_timeout_ends_the_wait(self) -> None:
        caller = self.start()
        cursor = caller.query_at(b'')[1]
        caller.submit(b'one=0')
        timed_out = dgraft.NotDone('timed out')
        timed_out.cause = dgraft.Cause.UNAVAILABLE

        def follow(*script: Exception | None) -> list[str]:
            """Each call raises the next exception of the script, or is made."""
            steps, wait = iter(script), caller._wait

            def step(call: Any) -> Any:
                if error := next(steps, None):
                    raise error
                return wait(call)

            with mock.patch.object(caller, '_wait', step):
                return topics(caller.follow('', cursor), 1)

        self.assertEqual(follow(*[dgraft.NotYet()] * 9), ['one'])
        self.assertEqual(follow(*[timed_out, None, dgraft.NotYet()] * 9), ['one'])  # short failovers
        self.assertRaises(dgraft.NotDone, follow, timed_out, timed_out)
        self.assertRaises(dgraft.NotDone, follow, *[timed_out, None] * 3)  # a leader that never sends the page

        feed = caller.follow('', cursor, timeout=0.05)
        self.replica.close()
        with self.assertRaises(dgraft.NotDone) as raised:
            next(feed)
        self.assertEqual(raised.exception.cause, dgraft.Cause.UNAVAILABLE)
        self.assertRaises(dgraft.NotDone, caller.follow, timeout=0.01)

    def test_closing_ends_a_wait(self) -> None:
        caller = self.enterContext(dgraft.Caller(SERVER, timeout=FOR_EVER))
        with ThreadPoolExecutor(2) as pool, caller:
            feeds = [caller.follow('', (1, 1)) for _ in range(2)]
            first, second = (pool.submit(list, feed) for feed in feeds)
            await_calls(2)
            self.assertRaisesRegex(RuntimeError, 'another thread', next, feeds[0])
            feeds[0].close()
            self.assertEqual(first.result(PATIENCE), [])
            caller.close()
            self.assertRaisesRegex(dgraft.NotDone, 'closed', second.result, PATIENCE)
        await_calls(0)

    def test_a_thousand_iterators_share_one_thread_and_survive_cancellation(self) -> None:
        async def next_topic(feed: dgraft.AsyncFeed[dgraft.Event]) -> str:
            async for page in feed:
                if page.events:
                    return page.events[0].topic
            return 'closed'

        async def run(caller: dgraft.Caller) -> None:
            cursor = (await caller.query_at_async(b''))[1]
            threads = len(os.listdir('/proc/self/task'))
            feeds = await asyncio.gather(*(caller.follow_async(f'{number}/', cursor if number % 2 else None)
                                           for number in range(1000)))
            tasks = [asyncio.create_task(next_topic(feed)) for feed in feeds]
            await asyncio.sleep(0)
            self.assertLess(len(os.listdir('/proc/self/task')), threads + 10)
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            await_calls(0)

            tasks = [asyncio.create_task(next_topic(feed)) for feed in feeds]
            await asyncio.sleep(0)
            await feeds[0].aclose()
            await caller.submit_async(b' '.join(b'%d/=0' % number for number in range(1000)))
            self.assertEqual(await asyncio.gather(*tasks), ['closed', *(f'{number}/' for number in range(1, 1000))])

        asyncio.run(asyncio.wait_for(run(self.start()), PATIENCE))

    def test_ctrl_c_and_the_exit_end_a_wait(self) -> None:
        process = self.program(f'''
            caller = dgraft.Caller({SERVER!r}, timeout={FOR_EVER})
            threading.Thread(target=list, args=[caller.follow('', (1, 1))], daemon=True).start()
            signal_the_wait(signal.SIGINT, signal.default_int_handler)
            next(caller.follow('', (1, 1)))
        ''')
        self.assertIn('KeyboardInterrupt', self.ends(process, -signal.SIGINT)[1])

    def test_a_greenlet_lets_others_run(self) -> None:
        self.start()
        process = self.program(f'''
            import gevent
            caller = dgraft.Caller({SERVER!r}, timeout=PATIENCE)
            feed = caller.follow('', caller.query_at(b'')[1])
            gevent.spawn(caller.submit, b'one=0')
            print(next(event.topic for page in feed for event in page.events))
        ''', first=PATCH)
        self.assertEqual(self.ends(process, 0)[0], 'one\n')

    def test_the_example_of_the_guide(self) -> None:
        blocks = re.findall(r'^```python\n(.*?)^```', (TOP / 'docs/python.md').read_text(), re.M | re.S)
        caller = self.start()
        query_at, printed = caller.query_at, []

        def query_and_submit(question: bytes) -> tuple[bytes, Cursor]:
            found = query_at(question)
            caller.submit(b'added=1')
            return found

        def print_and_close(*fields: object) -> None:
            printed.append(fields)
            caller.close()

        with mock.patch.object(caller, 'query_at', query_and_submit), self.assertRaises(dgraft.NotDone):
            exec(next(block for block in blocks if '.follow(' in block), {'caller': caller, 'print': print_and_close})
        self.assertEqual(printed, [('added', b'\0')])

    def test_wrong_arguments_are_refused_at_once(self) -> None:
        caller = self.enterContext(dgraft.Caller(SERVER, timeout=FOR_EVER))
        self.assertEqual(str(Cursor.parse('00000000000000FF:12\n')), '00000000000000ff:12')
        self.assertFalse(Cursor.parse(str(Cursor())))
        for cursor in '', 'ff', 'ff:-1', '0:5', (0, 5), (-1, 5), (1, 2**64 - 1):
            self.assertRaises(ValueError, caller.follow, '', cursor)
        for prefix in 'a\0', 'a' * 4097:
            self.assertRaises(ValueError, caller.follow, prefix)
        self.assertRaises(TypeError, caller.follow, '', 5)
        self.assertRaises(TypeError, caller.follow, Cursor(1, 1))
        self.assertRaises(ValueError, dgraft.publish, 'a\0b')
        self.assertRaises(TypeError, dgraft.publish, 'topic', 'text')
        dgraft.publish('outside of apply')
        self.assertRaisesRegex(dgraft.OpenError, 'feed_mib', self.serve, feed_mib=65537)
