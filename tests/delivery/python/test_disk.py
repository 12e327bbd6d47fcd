"""States that store themselves, are saved beside the commands, are read in pieces, or get lost."""

import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, BinaryIO

import dgraft
from harness import PATIENCE, until
from support import Case, Notes, alone, notes_of


class Table(dgraft.Durable, dgraft.Clearable):
    """Notes in SQLite. Each method in `failures` raises its exception once."""

    def __init__(self, case: Case) -> None:
        self.db = sqlite3.connect('notes.db', check_same_thread=False)
        case.addCleanup(self.db.close)
        self.db.executescript('PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS notes (note);'
                              'CREATE TABLE IF NOT EXISTS marks (id PRIMARY KEY, mark)')
        self.calls: list[str] = []
        self.failures: dict[str, Exception] = {}

    def enter(self, method: str) -> None:
        self.calls.append(method)
        if method in self.failures:
            raise self.failures.pop(method)

    def notes(self) -> list[bytes]:
        self.enter('notes')
        return [note for note, in self.db.execute('SELECT note FROM notes')]

    def apply(self, command: bytes) -> bytes:
        self.db.execute('INSERT INTO notes VALUES (?)', [command])
        self.enter('apply')
        return command * 99

    def commit(self, bookmark: bytes) -> None:
        self.enter('commit')
        self.db.execute('REPLACE INTO marks VALUES (1, ?)', [bookmark])
        self.db.commit()

    def bookmark(self) -> bytes | None:
        return self.db.execute('SELECT max(mark) FROM marks').fetchone()[0]

    def clear(self) -> None:
        self.enter('clear')
        self.db.rollback()
        self.db.executescript('BEGIN; DELETE FROM notes; DELETE FROM marks; COMMIT')

    def save(self) -> bytes:
        return b' '.join(self.notes())

    def load(self, saved: bytes) -> None:
        self.clear()
        self.db.executemany('INSERT INTO notes VALUES (?)', zip(saved.split()))


class Lines(Notes, dgraft.Streaming):
    def load_from(self, saved: BinaryIO) -> None:
        self.file = saved
        self.notes = [bytes.fromhex(line.decode()) for line in saved]


class Disk(Case):
    def test_a_start_with_a_bookmark_applies_nothing_again(self) -> None:
        with alone(Table(self)) as replica:
            replica.submit(b'a')
            replica.save()
            self.assertEqual(replica.submit(b'b'), b'b' * 99)
        with alone(table := Table(self)) as replica:
            self.assertEqual(replica.read(Table.notes), [b'a', b'b'])
        self.assertFalse({'apply', 'clear'} & set(table.calls))
        table.commit(b'short')
        self.assertRaises(ValueError, alone(table).open)

    def test_a_lost_state_is_rebuilt(self) -> None:
        with alone(table := Table(self)) as replica:
            table.failures['apply'] = dgraft.StateLost('damaged')
            self.assertEqual(replica.submit(b'a', timeout=PATIENCE), b'a' * 99)
            replica.save(timeout=PATIENCE)
            table.failures['commit'] = OSError('full')
            self.assertEqual(replica.submit(b'b', timeout=PATIENCE), b'b' * 99)
            table.failures['notes'] = dgraft.StateLost('damaged')
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a', b'b'])
            self.assertEqual(table.calls.count('clear'), 3)
            replica.state_lost('found by another thread')
            until('the rebuilt state', lambda: table.calls.count('clear') == 4 and replica.status().healthy)
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a', b'b'])

    def test_commands_go_on_while_a_view_is_saved(self) -> None:
        saving, gate, versions = threading.Event(), threading.Event(), []

        class View(Notes):
            def save(self) -> Any:
                versions.append(dgraft.save_version())
                saving.set()
                gate.wait(PATIENCE)
                yield from super().save()

        class Frozen(Notes, dgraft.Freezable):
            version = 3

            def freeze(self) -> View:
                view = View()
                view.notes = notes_of(self)
                return view

        with alone(Frozen()) as replica, ThreadPoolExecutor(1) as pool:
            replica.submit(b'before')
            saved = pool.submit(replica.save, timeout=PATIENCE)
            self.assertTrue(saving.wait(PATIENCE))
            replica.submit(b'during')
            gate.set()
            saved.result()
        with alone(Frozen()) as replica:
            self.assertEqual(replica.read(notes_of), [b'before', b'during'])
            replica.upgrade(2)
            replica.save()
        self.assertEqual((versions[0], versions[-1]), (1, 2))
        self.assertRaises(RuntimeError, dgraft.save_version)

    def test_a_state_is_saved_after_the_given_log_and_read_in_pieces(self) -> None:
        saved = threading.Event()

        class Watched(Notes):
            def save(self) -> Any:
                saved.set()
                return super().save()

        with alone(Watched(), save_after_mib=1) as replica:
            notes = [replica.submit(bytes([number]) * 2**19) for number in range(8)]
            self.assertTrue(saved.wait(PATIENCE))
            replica.save()
        with alone(lines := Lines()) as replica:
            self.assertTrue(replica.read(notes_of) == notes)
        self.assertRaises(ValueError, lines.file.read)

    def test_a_cancelled_read_is_not_taken_for_the_end(self) -> None:
        class Cancelled(Lines):
            def load_from(self, saved: BinaryIO) -> None:
                threading.Thread(target=replica.close).start()
                until('the start to be cancelled', lambda: replica._cancel_start.value)
                super().load_from(saved)

        with alone(Notes()) as replica:
            replica.submit(bytes(2**20))
            replica.save()
        replica = alone(Cancelled())
        with self.assertRaises(dgraft.OpenError) as raised:
            replica.open()
        self.assertIsInstance(raised.exception.__cause__, OSError)

    def test_methods_that_only_have_these_names_are_not_called(self) -> None:
        called = []

        class Plain(Notes):
            commit = bookmark = clear = freeze = load_from = lambda *arguments: called.append(arguments)

        for count in 1, 2:
            with alone(Plain()) as replica:
                replica.submit(b'a')
                replica.save()
                self.assertEqual(replica.read(notes_of), [b'a'] * count)
        self.assertEqual(called, [])
