"""sql_writer.py EXTENSION URI NAME: adds rows to a replicated database over one connection, until SIGTERM.

It prints "done ROW" for each confirmed commit, and "unknown ROW" for each that may be stored or not. It ends with 1 if
a transaction does not see its last confirmed row, or fails in a way that docs/sqlite.md does not allow."""
import signal
import sqlite3
import sys
import time

ROW_BYTES = 6000  # more than a page

extension, uri, name = sys.argv[1:]
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
loader = sqlite3.connect(':memory:')
loader.enable_load_extension(True)
loader.load_extension(extension)
database = sqlite3.connect(uri, uri=True, timeout=60, isolation_level=None)


def add_row(row, confirmed):
    database.execute('BEGIN IMMEDIATE')
    if confirmed is not None and not database.execute('SELECT 1 FROM rows WHERE name = ?', [confirmed]).fetchall():
        sys.exit(f'the confirmed row {confirmed} is missing')
    database.execute('INSERT INTO rows VALUES (?, randomblob(?))', [row, ROW_BYTES])
    database.execute('UPDATE total SET count = count + 1')
    database.execute('COMMIT')


number, confirmed = 0, None
while signal.SIGTERM not in signal.sigpending():  # Python's sigtimedwait reports a signal after a pause of the process
    time.sleep(0.05)
    number += 1
    row = f'{name}-{number}'
    try:
        add_row(row, confirmed)
        confirmed = row
        print('done', row, flush=True)
    except sqlite3.OperationalError as error:
        if error.sqlite_errorname == 'SQLITE_IOERR_FSYNC':
            print('unknown', row, flush=True)
        elif error.sqlite_errorname != 'SQLITE_IOERR_LOCK' and not error.sqlite_errorname.startswith('SQLITE_BUSY'):
            raise
        database.rollback()
