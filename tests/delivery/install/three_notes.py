#!/usr/bin/env -S python3 -B
"""three_notes.py PROGRAM: docs/examples/sqlite.c does what its first lines say."""
import contextlib
import glob
import os
import shutil
import sqlite3
import subprocess
import sys
import time

from harness import PATIENCE, Room, fill_disk, small_disk, until, use_own_mounts

PROGRAM = os.path.abspath(sys.argv[1])
MEMBERS = 1, 2, 3
processes = {}
notes = []


def start(member, *arguments):
    processes[member] = room.spawn(member, PROGRAM, member, *arguments, stdin=subprocess.PIPE, text=True)


def kill(*members):
    for member in members:
        processes[member].kill()
    for member in members:
        processes.pop(member).wait()


def execute(member, sql):
    with contextlib.closing(sqlite3.connect(f'file:sqlite-{member}.db?mode=rw', uri=True)) as database:
        return database.execute(sql).fetchall()


def has_all_notes(member):
    try:
        return execute(member, 'SELECT * FROM notes') == list(enumerate(notes, 1))
    except sqlite3.DatabaseError:  # it is being rebuilt
        return False


def store(member, *texts, members=MEMBERS):
    notes.extend(texts)
    print(*texts, sep='\n', file=processes[member].stdin, flush=True)
    until(f'member {member} to answer', lambda: f'stored as note {len(notes)}\n' in processes[member].log())
    until('all databases to have each note once', lambda: all(map(has_all_notes, members)))


def damage(member):
    """Overwrites the root page of the table of notes."""
    kill(member)
    execute(member, 'PRAGMA wal_checkpoint(TRUNCATE)')
    with open(f'sqlite-{member}.db', 'r+b') as file:
        file.seek(4096)
        file.write(b'\xff' * 4096)
    start(member)


def remove_database(member):
    for name in glob.glob(os.path.realpath(f'sqlite-{member}.db') + '*'):
        os.remove(name)


def fill_up(member):
    """Its database keeps its notes, and gets the new ones when there is room again."""
    before = execute(member, 'SELECT * FROM notes')
    fill_disk(disk)
    store(1, 'x' * 100000, members=set(MEMBERS) - {member})
    until('the report', lambda: 'cannot store its state' in processes[member].log())
    assert execute(member, 'SELECT * FROM notes') == before
    os.remove(disk / 'filler')
    store(member, 'with room again')
    assert 'lost' not in processes[member].log()


def refusal(*arguments):
    ended = subprocess.run([PROGRAM, *arguments], input='', capture_output=True, text=True, timeout=PATIENCE)
    assert ended.returncode > 0, ended
    return ended.stderr


def run():
    assert refusal().startswith('usage: ')
    with contextlib.closing(sqlite3.connect('sqlite-1.db')) as database:
        database.executescript("CREATE TABLE notes AS SELECT 1 AS number, 'old' AS text")
    assert 'not empty' in refusal('1') and execute(1, 'SELECT * FROM notes')
    remove_database(1)
    os.symlink(disk / 'notes.db', 'sqlite-2.db')
    for text in 'one', '':
        kill(*processes)
        for member in MEMBERS:
            start(member)
        store(1, text)
    fill_up(2)
    damage(2)
    store(2, 'rebuilt from the log')
    store(3, *(letter * 1000000 for letter in 'abcde'))
    until('all to save', lambda: all(glob.glob(f'sqlite-{member}/snapshot-*') for member in MEMBERS))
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
    assert processes[2].wait(PATIENCE) == 0


use_own_mounts()
with Room() as room:
    disk = room.enter_context(small_disk(room.directory / 'disk', 32))
    os.chdir(room.directory)
    run()
print('three databases store the same notes once, through kills, a full disk, damage and the loss of a directory')
