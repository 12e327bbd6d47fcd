"""Client.watch, with a real raftd."""

import asyncio
import contextlib
import gc
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import dgraft
from harness import PATIENCE, until
from test_client import SERVER, ClientCase
from test_follow import FOR_EVER, await_calls, take

LARGE = {b'a/%d' % number: bytes([number]) * 150000 for number in range(6)}  # three pages, and a last one


def mirror(keys: dict[bytes, bytes], page: dgraft.Page[dgraft.Change]) -> bool:
    if page.reset:
        keys.clear()
    for change in page.events:
        if change.value is None:
            keys.pop(change.key, None)
        else:
            keys[change.key] = change.value
    return page.ready


def read_until_ready(keys: dict[bytes, bytes], feed: dgraft.Feed[dgraft.Change]) -> dgraft.Cursor:
    return next(page.cursor for page in feed if mirror(keys, page))


def await_listings(client: dgraft.Client, count: int) -> None:
    until(f'{count} listings', lambda: len(client._watches.listings) == count)


class Watch(ClientCase):
    def serve_large(self, *options: str) -> dgraft.Client:
        client = self.serve(*options)
        for pair in LARGE.items():
            client.put(*pair)
        return client

    def test_keys_come_first_and_then_each_change(self) -> None:
        client = self.serve()
        self.enterContext(contextlib.chdir('n1'))  # the watch must still find the key
        client.put(b'a\0/old', 'one')
        client.put('b', 'other')
        feed = client.watch(b'a\0/')
        client.put(b'a\0/new', '')
        for _ in range(2):
            client.delete(b'a\0/new')

        first = next(feed)
        self.assertEqual((first.reset, first.ready, first.events), (True, True, [(b'a\0/old', b'one', 0, 0)]))
        changes = take(feed, 2)
        self.assertEqual([(change.key, change.value) for change in changes], [(b'a\0/new', b''), (b'a\0/new', None)])
        self.assertTrue(first.cursor.index < changes[0].index < changes[1].index and changes[0].time_ns > 0)
        self.assertEqual(take(client.watch(b'a\0/', str(first.cursor)), 2), changes)

        raftctl = self.spawn(self.room.raftctl_path, 'watch', 'none', '--servers', SERVER, '--key', '../key',
                             '--timeout', PATIENCE)
        printed = next(line for line in raftctl.stdout if line.startswith('ready')).split()[1]
        self.assertEqual(str(dgraft.Cursor.parse(printed)), printed)
        self.assertEqual(dgraft.Cursor.parse(printed).cluster, first.cursor.cluster)

    def test_a_listing_comes_in_pages_and_again_after_a_gap(self) -> None:
        client = self.serve_large('--feed-mib', '1')
        keys = {b'stale': b''}
        feed = client.watch('a/')
        first = next(feed)
        self.assertEqual((mirror(keys, first), first.cursor, len(first.events)), (False, dgraft.Cursor(), 2))
        client.delete('a/0')
        read_until_ready(keys, feed)
        self.assertEqual(keys, client.list('a/'))

        def lose_events(deleted: str) -> None:
            client.delete(deleted)
            for _ in range(3):
                client.put('a/9', bytes(500000))

        lose_events('a/1')
        page = next(feed)
        self.assertTrue(page.reset and not mirror(keys, page))
        lose_events('a/2')  # in the middle of the listing
        read_until_ready(keys, feed)
        self.assertEqual(keys, client.list('a/'))

    def test_a_listing_ends_with_its_iterator_or_client(self) -> None:
        client = self.serve_large()
        for _ in client.watch():
            await_listings(client, 1)
            break
        await_listings(client, 0)

        closed, kept = client.watch(), client.watch()
        closed.close()
        await_listings(client, 1)
        self.assertEqual(list(closed), [])
        client.close()
        await_listings(client, 0)
        self.assertRaisesRegex(dgraft.NotDone, 'client is closed', list, kept)

    def test_closing_ends_a_wait_and_frees_threads_and_sockets(self) -> None:
        def resources() -> set[Any]:
            return {*threading.enumerate(), *os.listdir('/proc/self/fd')}

        before = resources()
        with ThreadPoolExecutor(3) as pool, dgraft.Client(SERVER, timeout=FOR_EVER) as client:
            feed = client.watch('', (1, 1))
            closed = pool.submit(list, feed)
            others = [pool.submit(list, client.watch('', (1, 1))), pool.submit(client.watch)]
            await_calls(2)
            await_listings(client, 1)
            feed.close()
            self.assertEqual(closed.result(PATIENCE), [])
        for other in others:
            self.assertRegex(str(other.exception(PATIENCE)), 'client is closed')
        del others, other
        until('the threads and sockets to go', lambda: gc.collect() >= 0 and resources() <= before)

    def test_an_outage_raises(self) -> None:
        client = self.enterContext(dgraft.Client(SERVER, timeout=0.02))
        self.assertRaisesRegex(dgraft.NotDone, 'no answer', client.watch)
        self.assertRaisesRegex(dgraft.NotDone, 'no answer', next, client.watch('', (1, 1)))

    def test_asyncio(self) -> None:
        async def run(client: dgraft.Client) -> None:
            keys: dict[bytes, bytes] = {}
            async with await client.watch_async('a/') as feed:
                mirror(keys, await anext(feed))
                waiting = asyncio.ensure_future(anext(feed))
                await asyncio.sleep(0)
                self.assertTrue(waiting.cancel())
                await asyncio.wait([waiting])
                await_listings(client, 0)

                while not mirror(keys, await anext(feed)):
                    pass
                self.assertEqual(keys, LARGE)
                await client.delete_async('a/3')
                while b'a/3' in keys:
                    self.assertTrue(mirror(keys, await anext(feed)))
            self.assertIsNone(await anext(feed, None))

        asyncio.run(asyncio.wait_for(run(self.serve_large()), PATIENCE))

    def test_ctrl_c_ends_a_wait_and_the_exit_ends_a_listing(self) -> None:
        self.serve_large()
        process = self.program(f'''
            client = dgraft.Client({SERVER!r}, key_file='key', timeout={FOR_EVER})
            listing, quiet = client.watch(), client.watch('none')
            signal_the_wait(signal.SIGINT, signal.default_int_handler)
            list(quiet)
        ''')
        self.assertIn('KeyboardInterrupt', self.ends(process, -signal.SIGINT)[1])
