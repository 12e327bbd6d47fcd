#!/usr/bin/python3 -B
"""guests.py MEMBER GUEST: this process, with the SQLite extension that is installed in GUEST, makes
every kind of call as a guest of the `dgraft-sqlite serve` that is installed in MEMBER. When that ends, it becomes the
member."""
import contextlib
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import unittest

from harness import Process, run

MEMBER, GUEST = map(os.path.abspath, sys.argv[1:3])
check = unittest.TestCase()


def connect(parameters='', timeout=60):
    return sqlite3.connect(f'file:app.db?vfs=dgraft&wait_ms=60000{parameters}', uri=True, timeout=timeout,
                           isolation_level=None)


def value(database, statement):
    return database.execute(statement).fetchall()[0][0]


def member_process(database):
    return json.loads(value(database, 'PRAGMA dgraft_status'))['pid']


def fails(code, database, statement):
    with check.assertRaises(sqlite3.OperationalError) as raised:
        database.execute(statement)
    check.assertEqual(raised.exception.sqlite_errorname, code)


def check_calls(database, member):
    check.assertEqual(member_process(database), member.pid)
    large = os.urandom(3 << 20)  # takes several commands
    database.execute('CREATE TABLE t (x)')
    database.execute('INSERT INTO t VALUES (?)', [large])
    for parameters in '', '&local=1', '&mode=ro':
        check.assertTrue(value(connect(parameters), 'SELECT x FROM t') == large, parameters)
    fails('SQLITE_READONLY', connect('&mode=ro'), 'DELETE FROM t')

    other = connect(timeout=0.05)
    database.executescript('PRAGMA cache_size = 10; BEGIN IMMEDIATE; UPDATE t SET x = zeroblob(1000000)')
    fails('SQLITE_BUSY', other, 'BEGIN IMMEDIATE')
    database.execute('ROLLBACK')
    check.assertTrue(value(database, 'SELECT x FROM t') == large)

    other.executescript('BEGIN; SELECT count(*) FROM t')
    database.executescript("UPDATE t SET x = 'small'; VACUUM")
    check.assertTrue(value(other, 'SELECT x FROM t') == large, 'a reader keeps its version')
    other.execute('COMMIT')
    check.assertEqual(value(other, 'SELECT x FROM t'), 'small')
    check.assertLess(json.loads(value(other, 'PRAGMA dgraft_status'))['bytes'], len(large))


@contextlib.contextmanager
def serving():
    serve = [f'{MEMBER}/bin/dgraft-sqlite', 'serve', 'app.db', '--id', '1', '--wait-ms', '60000']
    with Process(*serve, stderr=subprocess.PIPE, text=True) as member:
        check.assertTrue(any('ready' in line for line in member.stderr), 'the member does not start')
        yield member


def check_crash(database, member):
    database.executescript("BEGIN IMMEDIATE; UPDATE t SET x = 'never committed'")
    member.crash()
    fails('SQLITE_IOERR_LOCK', database, 'COMMIT')
    database.rollback()


def check_takes_over(database):
    database.execute("UPDATE t SET x = x || ' again'")
    check.assertEqual(member_process(database), os.getpid())
    check.assertEqual(value(database, 'PRAGMA integrity_check'), 'ok')
    run(f'{MEMBER}/bin/dgraft-sqlite', 'export', 'app.db', 'plain.db')  # a guest, too
    check.assertEqual(value(sqlite3.connect('plain.db'), 'SELECT x FROM t'), 'small again')


def main():
    loader = sqlite3.connect(':memory:')
    loader.enable_load_extension(True)
    loader.load_extension(f'{GUEST}/lib/libdgraft_sqlite.so')
    with serving() as member:
        database = connect()
        check_calls(database, member)
        check_crash(database, member)
    check_takes_over(database)


with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    main()
print('a guest reads, writes, waits for the lock, and outlives a member of the other version')
