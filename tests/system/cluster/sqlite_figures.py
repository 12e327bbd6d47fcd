#!/usr/bin/env -S python3 -B
"""Measures what a large SQLite database costs behind replica.h (sqlite_member.c), and ends with 1 if a figure misses
its goal. It needs seven times the database's size in TMPDIR. Every start follows a SIGKILL. Memory is the process's
peak (VmHWM), and bytes read are all that it has read (rchar), including SQLite's and those from the page cache."""
import argparse
import os
import re
import sys
import tempfile

from harness import DIALOGUE, Process, address, member_list

MB = 1e6
NOTE_BYTES = 1000
RECORD_BYTES = 1056  # of a note in the log
misses = []


class Member(Process):
    def __init__(self, options, number=1):
        super().__init__(f'{options.build}/tests/system/cluster/sqlite_member', number, member_list(number), **DIALOGUE)

    def ask(self, *words):
        return [int(word) for word in super().ask(*words).split()]

    def counter(self, file, name):
        with open(f'/proc/{self.pid}/{file}') as text:
            return int(re.search(rf'{name}:\s*(\d+)', text.read())[1])

    def peak_mb(self):
        return self.counter('status', 'VmHWM') * 1024 / MB


def report(name, value, least=None, most=None):
    met = value >= least if most is None else value <= most
    goal = f'at least {least}' if most is None else f'at most {most:.4g}'
    print(f'{name:70} {value:8.3f}  {goal}{"" if met else ": MISSED"}', flush=True)
    if not met:
        misses.append(name)


def measure_start(member, log_mb, empty_mb):
    """A member serves when it has answered a linearizable read and a command."""
    _, applies, loads = member.ask('read', 0)
    member.ask('write', 1)
    name = f'start with {log_mb:.0f} MB of log after the snapshot'
    report(f'{name}: MB read', member.counter('io', 'rchar') / MB, most=32 + log_mb)
    report(f'{name}: calls of apply and load_from', applies + loads, most=0)
    report(f'{name}: more memory, MB', member.peak_mb() - empty_mb, most=64)


def measure(options):
    notes = int(options.mb * MB / NOTE_BYTES)
    with Member(options) as member:
        member.ask('write', 1)
        empty_mb = member.peak_mb()
        member.ask('write', notes)
        print(f'database: {os.path.getsize("1.db") / MB:.0f} MB; memory with an empty one: {empty_mb:.1f} MB')
        member.ask('slow', 10)
        report('commands for each commit of 10 ms, 256 under way', 20000 / member.ask('write', 20000)[0], least=100)
        member.ask('save', 0)
    with Member(options) as member:
        measure_start(member, 0, empty_mb)
        member.ask('write', notes // 10)
    with Member(options) as member:
        measure_start(member, notes // 10 * RECORD_BYTES / MB, empty_mb)
        for _ in range(options.saves):
            save_ns, write_ns = member.ask('save', options.writers)
            report(f'longest write, {write_ns / 1e6:.0f} ms, against the save, {save_ns / 1e6:.0f} ms',
                   write_ns / save_ns, most=0.05)
        report('saving: more memory, MB', member.peak_mb() - empty_mb, most=64)
        member.ask('save', 0)
    with Member(options) as member:  # its segments were used before
        measure_start(member, 0, empty_mb)
        member.ask('add', 2, address(2))
        with Member(options, 2) as receiver:
            received, _, loads = receiver.ask('read', 0)
            if loads == 0 or received != member.ask('read', 0)[0]:
                sys.exit(f'the new member has {received} notes after {loads} snapshots')
            report('receiving a snapshot: more memory, MB', receiver.peak_mb() - empty_mb, most=64)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=os.path.abspath, help='the folder in which sqlite_member was built')
    parser.add_argument('--mb', type=int, default=1000, help='size of the database (1000)')
    parser.add_argument('--saves', type=int, default=3, help='how many saves are timed (3)')
    parser.add_argument('--writers', type=int, default=1, help='commands under way during a save, up to 256 (1)')
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix='dgraft-sqlite-') as work:
        os.chdir(work)
        measure(options)
    sys.exit(1 if misses else 0)


main()
