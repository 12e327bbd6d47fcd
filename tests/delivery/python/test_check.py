"""dgraft.check, on states with one bug at a time."""

import copy
import os
import pickle
import random
import sqlite3
import sys
import time
import zlib
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO

import dgraft
from dgraft import Finding
from harness import PATIENCE
from support import Case, Notes, alone

COMMANDS = [b'note\0%d' % number for number in range(1, 11)]


class Buggy(Notes):
    def __init__(self, bug: str = '', version: int = 1) -> None:
        super().__init__()
        self.bug, self.version = bug, version

    def apply(self, command: bytes) -> bytes:
        if command == COMMANDS[6]:
            extras = {'set': list(set('abcdefgh')), 'random': random.random(), 'zone': time.localtime(0), 'early': 1}
            command += repr((extras.get(self.bug), dgraft.context(), 1 / len(command))).encode()
        return super().apply(command)

    def digest(self, version: int) -> int:
        return zlib.crc32(b''.join(self.notes))

    def save(self) -> Any:
        return [b'%d:' % hash('key'), *super().save()]

    def load(self, saved: bytes) -> None:
        key, notes = saved.split(b':')
        super().load(b'' if self.bug == 'saved hash' and int(key) != hash('key') else notes)


class Publishing(Buggy):
    def apply(self, command: bytes) -> bytes:
        extras = {'event set': list(set('abcdefgh')), 'event random': random.random(), 'event size': 'x' * 2**21}
        dgraft.publish('topic', repr(extras.get(self.bug) if command == COMMANDS[6] else command).encode())
        return super().apply(command)


class Large(Publishing, dgraft.Freezable, dgraft.Streaming):
    def freeze(self) -> Any:
        return copy.deepcopy(self)

    def load_from(self, saved: BinaryIO) -> None:
        self.load(saved.read())


class Tired(Notes):
    """Cannot save once it has all commands."""

    def __init__(self, error: type[Exception]) -> None:
        super().__init__()
        self.error = error

    def save(self) -> Any:
        if len(self.notes) == len(COMMANDS):
            raise self.error(0)
        return super().save()


class Stored(Notes, dgraft.Durable):
    commit = bookmark = print


class Blind:
    """Has no digest, and its results show nothing. Its saves differ in order and in the sharing of objects."""

    def __init__(self, bug: str = '') -> None:
        self.bug = bug
        self.keys: set[bytes] = set()
        self.values: list[object] = []

    def apply(self, command: bytes) -> None:
        values = {'clock': time.time(), 'address': id([])}
        self.keys.add(command)
        self.values.append(values.get(self.bug, 'shared'))

    def save(self) -> bytes:
        return pickle.dumps((self.keys, self.values))

    def load(self, saved: bytes) -> None:
        self.keys, self.values = pickle.loads(saved)


class Reading:
    def __init__(self, path: str, frozen: bool) -> None:
        self.database = sqlite3.connect(path, isolation_level=None)
        self.database.executescript('BEGIN; SELECT * FROM bookmark' if frozen else 'BEGIN')

    def save(self) -> bytes:
        with closing(self.database):
            return pickle.dumps(self.database.execute('SELECT * FROM notes').fetchall())


class Table(dgraft.Durable, dgraft.Freezable):
    def __init__(self, bug: str, folder: str) -> None:
        self.bug, self.path = bug, os.path.join(folder, 'notes.db')
        self.database = sqlite3.connect(self.path)
        self.database.executescript('PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL;'
                                    'CREATE TABLE IF NOT EXISTS notes (text);'
                                    'CREATE TABLE IF NOT EXISTS bookmark (id INTEGER PRIMARY KEY, bytes)')

    def apply(self, command: bytes) -> None:
        self.database.execute('INSERT INTO notes VALUES (?)', [command])

    def commit(self, bookmark: bytes) -> None:
        if self.bug == 'two transactions':
            self.database.commit()
        self.database.execute('REPLACE INTO bookmark VALUES (1, ?)', [bookmark[:8 if self.bug == 'short' else 64]])
        self.database.commit()

    def roll_back(self) -> None:
        self.database.rollback()

    def bookmark(self) -> Any:
        return self.database.execute('SELECT max(bytes) FROM bookmark').fetchone()[0]

    def digest(self, version: int) -> int:
        return zlib.crc32(b''.join(text for text, in self.database.execute('SELECT * FROM notes')))

    def freeze(self) -> Reading:
        return Reading(self.path, self.bug != 'live view')

    def load(self, saved: bytes) -> None:
        self.database.execute('DELETE FROM notes')
        self.database.executemany('INSERT INTO notes VALUES (?)', pickle.loads(saved))


class Check(Case):
    def expect(self, finding: Finding, words: str, *arguments: Any, **options: Any) -> int:
        report = dgraft.check(*arguments, timeout=PATIENCE, **options)
        self.assertEqual((report.finding, bool(report)), (finding, finding is Finding.NOTHING), report.why)
        self.assertIn(words, report.why)
        return report.index

    def test_a_correct_state_passes(self) -> None:
        self.expect(Finding.NOTHING, '10 commands', Large, COMMANDS)

    def test_each_cause_is_named(self) -> None:
        for bug, words in ('set', 'hash seed'), ('random', 'random numbers'), ('zone', 'time zone'):
            self.assertEqual(self.expect(Finding.APPLY, words, partial(Buggy, bug), COMMANDS), 7)
        self.expect(Finding.SAVE_LOAD, 'hash seed', partial(Buggy, 'saved hash'), COMMANDS)
        commands = [dgraft.Command(command, version=1) for command in COMMANDS]
        self.expect(Finding.VERSION, 'older', partial(Buggy, 'early', 2), commands, older=Buggy)

    def test_events_are_compared(self) -> None:
        for bug in 'event set', 'event random':
            self.assertEqual(self.expect(Finding.APPLY, 'events first differ', partial(Publishing, bug), COMMANDS), 7)
        self.expect(Finding.CRASH, 'published', partial(Publishing, 'event size'), COMMANDS)

    def test_a_save_that_stops_working_must_postpone(self) -> None:
        self.assertEqual(self.expect(Finding.NOT_CHECKED, 'raising SaveLater', partial(Tired, KeyError), COMMANDS), 10)
        self.expect(Finding.NOTHING, '10 commands', partial(Tired, dgraft.SaveLater), COMMANDS)

    def test_saves_stand_in_for_a_digest(self) -> None:
        self.expect(Finding.NOTHING, 'order of saved bytes', Blind, COMMANDS)
        for bug, words in ('clock', 'the clock'), ('address', 'an address'):
            self.expect(Finding.NOT_CHECKED, words, partial(Blind, bug), COMMANDS)

    def test_a_state_in_sqlite_is_checked(self) -> None:
        self.expect(Finding.NOTHING, '10 commands', partial(Table, ''), COMMANDS, on_disk=True)
        for bug, words in (('short', 'let `bookmark` return'), ('two transactions', 'one transaction'),
                           ('live view', '`freeze`')):
            self.expect(Finding.DISK, words, partial(Table, bug), COMMANDS, on_disk=True)

    def test_the_directory_of_a_running_member_is_checked(self) -> None:
        with alone(Buggy()) as replica:
            replica.submit(COMMANDS[0])
            replica.save()
            replica.submit(COMMANDS[6])
            self.expect(Finding.NOTHING, '1 command ', Buggy, path='data')
            self.expect(Finding.APPLY, 'hash seed', partial(Buggy, 'set'), path='data')

    def test_what_cannot_be_checked_is_refused(self) -> None:
        self.expect(Finding.NOT_CHECKED, 'on_disk=True', Stored, [])
        self.expect(Finding.NOT_CHECKED, 'path', Notes)
        self.assertRaises(TypeError, dgraft.check, Notes(), COMMANDS)
        self.assertRaises(TypeError, dgraft.check, lambda: Notes(), COMMANDS)

    def test_a_class_of_the_main_script_needs_a_guard(self) -> None:
        for guard, said in ('__name__ == "__main__"', 'CRASH.*index=2'), ('True', 'NOT_CHECKED.*__main__'):
            Path('script.py').write_text('from support import *\n'
                                         'class Own(Notes):\n'
                                         '    def apply(self, command): return member_list(int(command)).encode()\n'
                                         f'if {guard}: print(dgraft.check(Own, [b"1", b"x"]))\n')
            self.assertRegex(self.ends(self.spawn(sys.executable, '-B', 'script.py'), 0)[0], said)
