"""disk_member.py DIRECTORY STEP...: disk_member.c for the Python package of version 0.3.0. It has the steps add, save,
report, lose and die, and stores its state in the SQLite database DIRECTORY.db."""
import os
import sqlite3
import sys

import dgraft

PATIENCE = 60  # seconds
FLAW = 1000


class Counter(dgraft.Durable, dgraft.Clearable):
    def __init__(self, path):
        self.database = sqlite3.connect(path, check_same_thread=False, isolation_level=None)
        self.database.executescript('PRAGMA synchronous = OFF;'
                                    'CREATE TABLE IF NOT EXISTS stored AS SELECT 0 AS count, NULL AS bookmark')
        self.count, self.stored_bookmark = self.database.execute('SELECT * FROM stored').fetchone()
        self.applied = self.loaded = 0
        self.is_lost = False

    def apply(self, command):
        self.applied += 1
        self.count += 1
        return self.save()

    def commit(self, bookmark):
        self.database.execute('UPDATE stored SET count = ?, bookmark = ?', [self.count, bookmark])

    def bookmark(self):
        return self.stored_bookmark

    def clear(self):
        if self.is_lost:
            os._exit(0)
        self.count = 0

    def save(self):
        return b'%d' % self.count

    def load(self, saved):
        self.clear()
        self.loaded += 1
        self.count = int(saved)

    def report(self):
        print('count', self.count, 'applied', self.applied, 'loaded', self.loaded, flush=True)

    def lose(self):
        self.database.execute('UPDATE stored SET count = count + ?', [FLAW])
        self.is_lost = True
        raise dgraft.StateLost('the step `lose` says so')


with dgraft.Replica(Counter(sys.argv[1] + '.db'), sys.argv[1], election_timeout_ms=20) as replica:
    steps = {'add': lambda: replica.submit(b'+', timeout=PATIENCE),
             'save': lambda: replica.save(timeout=PATIENCE),
             'report': lambda: replica.read(Counter.report, timeout=PATIENCE),
             'lose': lambda: replica.read(Counter.lose, timeout=PATIENCE),
             'die': lambda: os._exit(0)}
    for step in sys.argv[2:]:
        steps[step]()
