"""Starts the clusters that tools/compare/run compares, and measures one round of a load on them."""

import contextlib
import itertools
import os
import select
import struct
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

ORDER, OUTCOME = struct.Struct('6Q'), struct.Struct('5Q')  # as in load.c
PATIENCE = 20  # seconds, for an election or for the last commands of a round
TRIES = 3
KERNEL_THREADS = ('kworker/', 'ksoftirqd/', 'jbd2/')
PORTS = itertools.count(27950, 10)


class Load(NamedTuple):
    name: str
    size: int = 128  # bytes
    spread: int = 0  # percent
    outstanding: int = 256  # 0: the cluster is idle
    rate: int = 0  # commands a second; 0: as many as possible
    at_follower: bool = False  # only dgraft: libraft takes commands at its leader


class Round(NamedTuple):
    rate: float
    p50: float  # microseconds
    p99: float
    processors: float


class Failed(Exception):
    """A command has failed, or a member has ended or does not answer."""


def processor_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid returns


def kernel_seconds() -> dict[int, float]:
    """Returns the CPU time of the kernel's threads that work for files and sockets. libraft syncs in them."""
    seconds = {}
    for pid in filter(str.isdigit, os.listdir('/proc')):
        with contextlib.suppress(OSError):  # it has ended
            if Path('/proc', pid, 'comm').read_text(errors='replace').startswith(KERNEL_THREADS):
                seconds[int(pid)] = processor_seconds(int(pid))
    return seconds


class Member:
    def __init__(self, command: Sequence[object]):
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        bufsize=0)

    def send(self, load: Load, warm: float, seconds: float) -> None:
        assert self.process.stdin
        try:
            self.process.stdin.write(
                ORDER.pack(load.size, load.spread, load.outstanding, load.rate, int(warm * 1e9), int(seconds * 1e9)))
        except BrokenPipeError:
            raise Failed('a member has ended') from None

    def receive(self, seconds: float) -> tuple[int, ...]:
        assert self.process.stdout
        is_ready = select.select([self.process.stdout], [], [], seconds + PATIENCE)[0]
        outcome = self.process.stdout.read(OUTCOME.size) if is_ready else b''
        if len(outcome) < OUTCOME.size:
            raise Failed('a member does not answer')
        return OUTCOME.unpack(outcome)

    def leads(self) -> bool:
        self.send(Load('', outstanding=0), 0, 0)
        return bool(self.receive(0)[0])

    def stop(self) -> None:
        self.process.kill()
        self.process.communicate()


class Cluster:
    """Three processes of one program. Each has a directory of its own in one of `places`."""

    def __init__(self, name: str, program: Path, places: Sequence[Path]):
        self.name, self.program, self.places = name, program, places
        self.down = 0
        self.start()

    def start(self) -> None:
        port = next(PORTS)
        self.is_warm = False
        self.members = [Member([self.program, place / f'{port}.{number}', number, port])
                        for number, place in enumerate(self.places, 1)]

    def stop(self) -> None:
        for member in self.members:
            member.stop()

    def leader(self) -> Member:
        """Waits for a leader, and stops followers until `down` members are down."""
        end = time.monotonic() + PATIENCE
        while not (leaders := [member for member in self.members if member.leads()]):
            if time.monotonic() > end:
                raise Failed('there is no leader')
            time.sleep(0.05)
        while len(self.members) > len(self.places) - self.down:
            follower = next(member for member in self.members if member is not leaders[0])
            self.members.remove(follower)
            follower.stop()
        return leaders[0]

    def member_seconds(self) -> float:
        return sum(processor_seconds(member.process.pid) for member in self.members)

    def try_round(self, load: Load, warm: float, seconds: float) -> Round:
        member = leader = self.leader()
        if load.at_follower and self.name == 'dgraft':
            member = next(other for other in self.members if other is not leader)
        kernel, members, begun = kernel_seconds(), self.member_seconds(), time.monotonic()
        member.send(load, warm, seconds)
        _, failed, count, p50_ns, p99_ns = member.receive(warm + seconds)
        time.sleep(max(0, begun + warm + seconds - time.monotonic()))
        used, passed = self.member_seconds() - members, time.monotonic() - begun
        used += sum(after - kernel.get(pid, 0) for pid, after in kernel_seconds().items())
        if failed:
            raise Failed(f'{failed} commands have failed')
        return Round(count / seconds, p50_ns / 1e3, p99_ns / 1e3, used / passed)

    def warm_up(self) -> None:
        """Makes the logs of a new cluster begin several segments."""
        self.try_round(Load('', 4096, outstanding=16), 0, 0.7)
        self.is_warm = True

    def round(self, load: Load, warm: float, seconds: float) -> Round:
        """A command of libraft sometimes fails under a heavy load. A new cluster then repeats the round."""
        for _ in range(TRIES):
            try:
                if not self.is_warm:
                    self.warm_up()
                return self.try_round(load, warm, seconds)
            except Failed as failure:
                print(f'a round of {self.name} does not count: {failure}', file=sys.stderr)
                self.stop()
                self.start()
        sys.exit(f'{self.name} has failed {TRIES} times in a row')
