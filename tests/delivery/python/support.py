"""What the tests of the Python package share. tests/delivery/python/run starts them."""

import logging
import os
import signal
import subprocess
import sys
import textwrap
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import dgraft
import harness
from dgraft._waiting import Gate
from harness import PATIENCE, Process, member_list, until

HERE = Path(__file__).resolve().parent

logging.getLogger('dgraft').addHandler(logging.NullHandler())  # members warn of a busy machine


def make_leader(replica: dgraft.Replica[Any], id: int) -> None:
    """A transfer expires after one election timeout, which a pause of the machine may exceed."""
    until(f'member {id} to lead', lambda: replica.transfer(id, timeout=PATIENCE) is None,
          despite=(dgraft.NotDone, dgraft.Unknown))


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
    return dgraft.Replica(state, f'data-{id}', members=member_list(count), id=id, election_timeout_ms=100, **options)


class Case(harness.Case):
    def cluster(self, *states: Any, **options: Any) -> list[dgraft.Replica[Any]]:
        replicas = [member(state, id, len(states), **options) for id, state in enumerate(states, 1)]
        with ThreadPoolExecutor(len(states)) as pool:
            return list(pool.map(self.enterContext, replicas))

    def spawn(self, *command: Any) -> Process:
        return super().spawn(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                             env={**os.environ, 'PYTHONPATH': str(HERE)})

    def program(self, source: str, first: str = '') -> Process:
        """Starts Python source, which finds the names of this file."""
        first += '\nfrom support import *\n'
        return self.spawn(sys.executable, '-B', '-c', first + textwrap.dedent(source))

    def ends(self, process: Process, code: int) -> tuple[str, str]:
        """Returns the process's output and errors."""
        output, errors = process.communicate(timeout=PATIENCE)
        self.assertEqual(process.returncode, code, errors)
        return output, errors
