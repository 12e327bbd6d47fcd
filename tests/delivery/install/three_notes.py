#!/usr/bin/env python3
"""three_notes.py PROGRAM: docs/examples/sqlite.c does what its first lines say."""
import contextlib
import glob
import os
import pathlib
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time

PROGRAM = os.path.abspath(sys.argv[1])
MEMBERS = 1, 2, 3
processes = {}
notes = []


def start(member, *arguments):
    with open(f'said-{member}', 'w') as said:
        processes[member] = subprocess.Popen([PROGRAM, str(member), *arguments], stdin=subprocess.PIPE, stdout=said,
                                             stderr=said, text=True)


def kill(*members):
    for member in members:
        processes[member].kill()
    for member in members:
        processes.pop(member).wait()


def said(member):
    return pathlib.Path(f'said-{member}').read_text()


def wait_until(condition, what):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f'waited in vain until {what}: {[said(m)[-900:] for m in MEMBERS]}'
        time.sleep(0.02)


def execute(member, sql):
    with contextlib.closing(sqlite3.connect(f'file:sqlite-{member}.db?mode=rw', uri=True)) as database:
        return database.execute(sql).fetchall()


def has_all_notes(member):
    try:
        return execute(member, 'SELECT * FROM notes') == list(enumerate(notes, 1))
    except sqlite3.DatabaseError:  # it is being rebuilt
        return False


def store(member, *texts):
    notes.extend(texts)
    print(*texts, sep='\n', file=processes[member].stdin, flush=True)
    wait_until(lambda: f'stored as note {len(notes)}\n' in said(member), f'member {member} answers')
    wait_until(lambda: all(map(has_all_notes, MEMBERS)), 'all databases have each note once')


def damage(member):
    """Overwrites the root page of the table of notes."""
    kill(member)
    execute(member, 'PRAGMA wal_checkpoint(TRUNCATE)')
    with open(f'sqlite-{member}.db', 'r+b') as file:
        file.seek(4096)
        file.write(b'\xff' * 4096)
    start(member)


def remove_database(member):
    for name in glob.glob(f'sqlite-{member}.db*'):
        os.remove(name)


def refusal(*arguments):
    ended = subprocess.run([PROGRAM, *arguments], input='', capture_output=True, text=True, timeout=60)
    assert ended.returncode > 0, ended
    return ended.stderr


def run():
    assert refusal().startswith('usage: ')
    for text in 'one', '':
        kill(*processes)
        for member in MEMBERS:
            start(member)
        store(1, text)
    damage(2)
    store(2, 'rebuilt from the log')
    store(3, *(letter * 1000000 for letter in 'abcde'))
    wait_until(lambda: all(glob.glob(f'sqlite-{member}/snapshot-*') for member in MEMBERS), 'all have saved')
    damage(3)
    store(3, 'rebuilt from the snapshot')

    kill(1)
    remove_database(1)
    for milliseconds in range(0, 80, 8):  # some of these kills strike while it loads
        start(1)
        time.sleep(milliseconds / 1000)
        kill(1)
    start(1)
    store(1, 'after kills during the start')

    kill(2)
    shutil.rmtree('sqlite-2')
    assert 'directory_lost' in refusal('2') and has_all_notes(2)
    remove_database(2)
    start(2, 'directory_lost')
    store(2, 'with a new directory')
    processes[2].stdin.close()
    assert processes[2].wait(60) == 0


with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    try:
        run()
    finally:
        kill(*processes)
print('three databases store the same notes once, through kills, damage and the loss of a directory')
