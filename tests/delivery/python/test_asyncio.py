"""Replicas in an event loop."""

import asyncio
import threading
import time
from typing import Any

import dgraft
from dgraft import _calls
from harness import PATIENCE, until
from support import Case, Notes, alone, make_leader, member, notes_of

CALLS_MAX = 4096


class Gated(Notes):
    """Its command `wait` holds up all later ones until the gate opens."""

    def __init__(self) -> None:
        super().__init__()
        self.waits = threading.Event()
        self.gate = threading.Event()

    def apply(self, command: bytes) -> bytes:
        if command == b'wait':
            self.waits.set()
            self.gate.wait(PATIENCE)
        return super().apply(command)


async def started(replica: dgraft.Replica[Any], commands: list[bytes]) -> list[asyncio.Task[bytes]]:
    tasks = [asyncio.create_task(replica.submit_async(command, timeout=PATIENCE)) for command in commands]
    await asyncio.sleep(0)
    return tasks


class Asyncio(Case):
    def test_calls_beyond_the_limit_wait_and_keep_their_order(self) -> None:
        async def run() -> None:
            state = Gated()
            commands = [b'wait', *(b'%d' % number for number in range(CALLS_MAX + 500))]
            async with alone(state) as replica:
                tasks = await started(replica, commands[:-100])
                with self.assertRaisesRegex(dgraft.NotDone, 'too many'):
                    await replica.submit_async(b'no room', timeout=0.01)
                with self.assertRaisesRegex(dgraft.NotDone, 'too many'):
                    replica.submit(b'no room', timeout=0.01)
                state.gate.set()
                # Newcomers find room before the others have run again.
                until('room for calls', lambda: len(_calls.under_way) < 1000)
                tasks += await started(replica, commands[-100:])
                self.assertEqual(await asyncio.gather(*tasks), commands)
                self.assertEqual(await replica.read_async(notes_of), commands)
                with self.assertRaises(IndexError):
                    await replica.read_async(lambda state: state.notes[-9999])
            self.assertEqual(_calls.under_way, {})

        asyncio.run(run())

    def test_a_local_read_does_not_wait_behind_commands(self) -> None:
        async def run() -> None:
            first, second = self.cluster(Notes(), Notes())
            second.close()
            tasks = await started(first, [b'waits'] * (CALLS_MAX + 10))
            self.assertEqual(await first.read_async(notes_of, local=True, timeout=PATIENCE / 2), [])
            first.close()
            await asyncio.gather(*tasks, return_exceptions=True)

        asyncio.run(run())

    def test_a_cancelled_call_returns_at_once_and_harms_no_other(self) -> None:
        async def run() -> None:
            state = Gated()
            async with alone(state) as replica:
                tasks = await started(replica, [b'wait', b'large' * 99, b'last'])
                await asyncio.to_thread(state.waits.wait, PATIENCE)
                for task in tasks[:2]:
                    task.cancel()
                    with self.assertRaises(asyncio.CancelledError):
                        await task
                state.gate.set()
                self.assertEqual(await asyncio.wait_for(tasks[2], PATIENCE), b'last')

        asyncio.run(run())

    def test_a_replica_outlives_a_loop_whose_call_is_under_way(self) -> None:
        state = Gated()
        with alone(state) as replica:
            asyncio.run(started(replica, [b'wait']))
            state.gate.set()
            self.assertEqual(asyncio.run(replica.submit_async(b'next')), b'next')

    def test_closing_ends_the_calls_and_a_new_replica_retries_them(self) -> None:
        async def close_under_a_call(first: dgraft.Replica[Any], second: dgraft.Replica[Any]) -> dgraft.Error:
            make_leader(first, 1)
            await first.submit_async(b'', timeout=PATIENCE)
            await second.close_async()
            task, = await started(first, [b'once'])
            time.sleep(0.05)
            await first.close_async()
            with self.assertRaises((dgraft.Unknown, dgraft.NotDone)) as raised:
                await task
            return raised.exception

        async def run() -> None:
            end = time.monotonic() + PATIENCE
            while isinstance(error := await close_under_a_call(*self.cluster(Notes(), Notes())), dgraft.NotDone):
                self.assertLess(time.monotonic(), end, 'no command was sent before its replica closed')
            async with member(Notes(), 1, 2) as first, member(Notes(), 2, 2):
                self.assertEqual(await first.retry_async(error, timeout=PATIENCE), b'once')
                self.assertEqual((await first.read_async(notes_of, timeout=PATIENCE)).count(b'once'), 1)

        asyncio.run(run())
