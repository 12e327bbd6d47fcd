"""What the tests of the Python package share. tests/delivery/python/run starts them."""

import logging
import os
import signal
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import dgraft
from dgraft._waiting import Gate

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
HOST = '127.%d.%d.%d' % tuple((os.getpid() + 0x10000).to_bytes(3, 'big'))  # no other process has this address
PATIENCE = 60  # seconds

logging.getLogger('dgraft').addHandler(logging.NullHandler())  # members warn of a busy machine


def members(count: int) -> str:
    return ','.join(f'{id}={HOST}:{7000 + id}' for id in range(1, count + 1))


def until(condition: Callable[[], Any]) -> Any:
    """Returns the first true result of the condition."""
    end = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < end, 'the condition did not come true'
        time.sleep(0.01)
    return result


def make_leader(replica: dgraft.Replica[Any], id: int) -> None:
    """A transfer expires after one election timeout, which a pause of the machine may exceed."""
    def transfers() -> bool:
        try:
            replica.transfer(id, timeout=PATIENCE)
        except (dgraft.NotDone, dgraft.Unknown):
            return False
        return True
    until(transfers)


def signal_the_wait(number: int, handler: Callable[[int, Any], Any]) -> None:
    """Sends this process the signal until it interrupts a wait in the package, and runs the handler once, there."""
    handled = threading.Event()

    def handle(number: int, frame: Any) -> None:
        if frame.f_code is Gate.wait.__code__ and not handled.is_set():
            handled.set()
            handler(number, frame)

    def send() -> None:
        while not handled.wait(0.05):
            os.kill(os.getpid(), number)

    signal.signal(number, handle)
    threading.Thread(target=send, daemon=True).start()


class Notes:
    """Keeps its commands in a list, and returns each of them."""

    def __init__(self) -> None:
        self.notes: list[bytes] = []

    def apply(self, command: bytes) -> bytes:
        self.notes.append(command)
        return command

    def save(self) -> Any:
        return (note.hex().encode() + b'\n' for note in self.notes)

    def load(self, saved: bytes) -> None:
        self.notes = [bytes.fromhex(line) for line in saved.decode().splitlines()]


def notes_of(state: Notes) -> list[bytes]:
    return list(state.notes)


def alone(state: Any, directory: Any = 'data', **options: Any) -> dgraft.Replica[Any]:
    return dgraft.Replica(state, directory, election_timeout_ms=20, **options)


def member(state: Any, id: int, count: int, **options: Any) -> dgraft.Replica[Any]:
    return dgraft.Replica(state, f'data-{id}', members=members(count), id=id, election_timeout_ms=100, **options)


class Case(unittest.TestCase):
    """Runs in a directory of its own. Its processes end with it."""

    def setUp(self) -> None:
        self.addCleanup(os.chdir, HERE)
        os.chdir(self.enterContext(tempfile.TemporaryDirectory()))

    def cluster(self, *states: Any, **options: Any) -> list[dgraft.Replica[Any]]:
        replicas = [member(state, id, len(states), **options) for id, state in enumerate(states, 1)]
        with ThreadPoolExecutor(len(states)) as pool:
            return list(pool.map(self.enterContext, replicas))

    def spawn(self, *command: Any) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                                     env={**os.environ, 'PYTHONPATH': str(HERE)}))
        self.addCleanup(process.kill)
        return process

    def program(self, source: str, first: str = '') -> subprocess.Popen[str]:
        """Starts Python source, which finds the names of this file."""
        first += '\nfrom support import *\n'
        return self.spawn(sys.executable, '-B', '-c', first + textwrap.dedent(source))

    def ends(self, process: subprocess.Popen[str], code: int) -> tuple[str, str]:
        """Returns the process's output and errors."""
        output, errors = process.communicate(timeout=PATIENCE)
        self.assertEqual(process.returncode, code, errors)
        return output, errors
