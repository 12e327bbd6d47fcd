"""States that store themselves, are saved beside the commands, are read in pieces, or get lost."""

import errno
import os
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, BinaryIO

import dgraft
from harness import PATIENCE, until
from support import Case, Notes, alone, member, notes_of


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


class Careful(Table):
    """Has the optional methods, too."""

    def is_empty(self) -> bool:
        return not self.notes()

    def roll_back(self) -> None:
        self.enter('roll_back')
        self.db.rollback()

    def digest(self, version: int) -> int:
        return len(self.notes())


def with_old_note(table: Table) -> Table:
    table.db.executescript("INSERT INTO notes VALUES (CAST('old' AS BLOB))")
    return table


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

    def test_a_batch_without_room_is_rolled_back_and_applied_again(self) -> None:
        failures = [('apply', dgraft.NotStored('full')), ('commit', dgraft.NotStored('full')),
                    ('apply', OSError(errno.ENOSPC, 'full')), ('commit', OSError(errno.EDQUOT, 'full'))]
        with alone(table := Careful(self)) as replica:
            for method, error in failures:
                table.failures[method] = error
                self.assertEqual(replica.submit(b'a', timeout=PATIENCE), b'a' * 99)
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a'] * 4)
            self.assertEqual((table.calls.count('roll_back'), table.calls.count('clear')), (4, 0))
            table.failures = {'apply': dgraft.NotStored('full'), 'roll_back': OSError()}
            replica.submit(b'b', timeout=PATIENCE)
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a'] * 4 + [b'b'])
            self.assertEqual(table.calls.count('clear'), 1)

    def test_a_full_database_is_read_and_waits_for_room(self) -> None:
        def limit(pages: int) -> None:
            replica.read(lambda table: table.db.execute(f'PRAGMA max_page_count = {pages}').fetchall(), local=True,
                         timeout=PATIENCE)

        with alone(table := Careful(self)) as replica:
            replica.submit(b'a', timeout=PATIENCE)
            limit(1)
            waiting = replica.submit_future(bytes(9000), timeout=PATIENCE)
            until('the cause', lambda: 'database or disk is full' in replica.status().why)
            self.assertEqual(replica.read(Table.notes, local=True, timeout=PATIENCE), [b'a'])
            limit(1000)
            waiting.result()
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a', bytes(9000)])
        self.assertNotIn('clear', table.calls)

    def test_a_locked_database_or_a_quota_is_not_taken_for_damage(self) -> None:
        with alone(table := Careful(self)) as replica:
            for code in sqlite3.SQLITE_BUSY_SNAPSHOT, sqlite3.SQLITE_IOERR_WRITE, sqlite3.SQLITE_IOERR_SHMSIZE:
                error = table.failures['commit'] = sqlite3.OperationalError()
                error.sqlite_errorcode = code
                replica.submit(b'a', timeout=PATIENCE)
        self.assertEqual((table.calls.count('roll_back'), table.calls.count('clear')), (3, 0))

    def test_a_class_without_roll_back_is_rebuilt_after_a_full_disk(self) -> None:
        class Other(Table):
            is_empty = property(lambda self: False)

            def roll_back(self, steps: int) -> None:
                self.enter('roll_back')

        with alone(table := Other(self)) as replica:
            table.failures['commit'] = OSError(errno.ENOSPC, 'full')
            replica.submit(b'a', timeout=PATIENCE)
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a'])
        self.assertEqual((table.calls.count('roll_back'), table.calls.count('clear')), (0, 1))

    def test_data_from_before_the_first_start_is_kept(self) -> None:
        table = with_old_note(Careful(self))
        self.assertRaisesRegex(dgraft.OpenError, 'Replica.restore with `from_state`', member(table, 1, 3).open)
        for _ in range(2):
            with alone(Careful(self)) as replica:
                replica.state_lost('damaged')
                self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'old'])

    def test_data_without_a_bookmark_is_kept_if_save_lacks_room(self) -> None:
        with alone(table := Table(self)) as replica:
            replica.submit(b'a', timeout=PATIENCE)
        table.clear()
        with_old_note(table).failures['notes'] = OSError(errno.ENOSPC, 'full')
        self.assertRaisesRegex(dgraft.Error, 'cannot be copied', alone(table).open)
        self.assertEqual(table.notes(), [b'old'])

    def test_a_restore_from_the_state_takes_its_version(self) -> None:
        class Second(Careful):
            version = 2

        with alone(Second(self)) as replica:
            replica.upgrade(2, timeout=PATIENCE)
            replica.submit(b'a', timeout=PATIENCE)
        self.assertRaisesRegex(dgraft.OpenError, '`version`', alone(Second(self), 'new').restore, None,
                               from_state=True)
        alone(Second(self), 'new').restore(None, from_state=True, version=2)
        with alone(Second(self), 'new') as replica:
            self.assertEqual(replica.read(Table.notes, timeout=PATIENCE), [b'a'])
            self.assertEqual(replica.status().version, 2)

    def test_a_save_that_is_put_off_is_made_later(self) -> None:
        class Slow(Notes):
            tries = 0

            def ready(self) -> Notes:
                self.tries += 1
                if self.tries % 2 == 1:
                    raise dgraft.SaveLater(-self.tries)
                return Notes()

            def save(self) -> Any:
                return self.ready().save()

        class Frozen(Slow, dgraft.Freezable):
            freeze = Slow.ready

        for state in Slow(), Frozen():
            with alone(state, type(state).__name__) as replica:
                replica.submit(b'a', timeout=PATIENCE)
                replica.save(timeout=PATIENCE)
                self.assertGreater(state.tries, 1)
                self.assertRegex(replica.metrics(), r'snapshot_failures_total.* 0\n')

    def test_a_state_that_has_shrunk_is_saved(self) -> None:
        class Last(Notes):
            def apply(self, command: bytes) -> bytes:
                self.notes = [command]
                dgraft.note_size(2 * len(command))
                return b''

        def saved_bytes() -> int:
            return sum(file.stat().st_size for file in os.scandir('data') if file.name.startswith('snapshot-'))

        dgraft.note_size(1)  # as in a unit test of the class
        with alone(Last()) as replica:
            replica.submit(bytes(2**20), timeout=PATIENCE)
            replica.save(timeout=PATIENCE)
            replica.submit(b'small', timeout=PATIENCE)
            until('a small snapshot', lambda: saved_bytes() < 2**20, despite=FileNotFoundError)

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
