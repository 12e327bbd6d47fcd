"""The Python package and the SQLite extension in a Python for another architecture. `run python` starts it."""
import os
import socket
import sqlite3
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from unittest import mock

import dgraft

IDS = (1, 2, 3)
BEYOND_32_BITS = 5 << 32


class Counter:
    def __init__(self):
        self.value = 0

    def apply(self, command):
        self.value += int(command)
        return str(self.value).encode()

    def save(self):
        return str(self.value).encode()

    def load(self, saved):
        self.value = int(saved)


def free_members():
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in IDS]
        for each in sockets:
            each.bind(('127.0.0.1', 0))
        return ','.join(f'{id}=127.0.0.1:{each.getsockname()[1]}' for id, each in zip(IDS, sockets))


def for_all(function):
    """At their first start, members wait for each other."""
    with ThreadPoolExecutor(len(IDS)) as pool:
        return list(pool.map(function, IDS))


class In32Bits(unittest.TestCase):
    def setUp(self):
        self.assertLess(sys.maxsize, 1 << 32)
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.members = free_members()

    def open_replica(self, id):
        return dgraft.Replica(Counter(), f'{self.folder}/{id}', members=self.members, id=id).open()

    def open_database(self, id):
        uri = f'file:{self.folder}/{id}.db?vfs=dgraft&id={id}&members={self.members}&wait_ms=60000'
        return sqlite3.connect(uri, uri=True, timeout=60, isolation_level=None, check_same_thread=False)

    def test_replicas_agree_and_restart_from_their_snapshots(self):
        for start in range(2):
            with ExitStack() as stack:
                replicas = [stack.enter_context(closing(replica)) for replica in for_all(self.open_replica)]
                for replica in replicas:
                    result = replica.submit(str(BEYOND_32_BITS).encode(), timeout=60)
                self.assertEqual(int(result), (start + 1) * len(IDS) * BEYOND_32_BITS)

                for id, replica in zip(IDS, replicas):
                    self.assertEqual(replica.read(lambda counter: counter.value, timeout=60), int(result))
                    self.assertEqual(replica.status().id, id)
                    replica.save(timeout=60)

    def test_each_member_of_a_database_reads_what_the_others_wrote(self):
        self.enterContext(mock.patch.dict(os.environ, DGRAFT_WITHOUT_KEY='1'))
        with closing(sqlite3.connect(':memory:')) as loader:
            loader.enable_load_extension(True)
            loader.load_extension(os.environ['EXTENSION'])

        with ExitStack() as stack:
            databases = [stack.enter_context(closing(database)) for database in for_all(self.open_database)]
            databases[0].execute('CREATE TABLE item(number, filling)')
            for database in databases:
                database.execute('INSERT INTO item VALUES (?, randomblob(300000))', [BEYOND_32_BITS])

            for database in databases:
                self.assertEqual(database.execute('SELECT sum(number), sum(length(filling)) FROM item').fetchall(),
                                 [(len(IDS) * BEYOND_32_BITS, len(IDS) * 300000)])
                self.assertEqual(database.execute('PRAGMA integrity_check').fetchall(), [('ok',)])


if __name__ == '__main__':
    unittest.main()
