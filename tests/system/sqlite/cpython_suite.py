"""Runs CPython's test_sqlite3 with a member in place of each file and each :memory:. Arguments: EXTENSION TESTS."""

import importlib
import itertools
import json
import os
import sys
import unittest

from sql_worker import load

LEFT_OUT = {
    "test_modifying_progress": "a write restarts the backup of a database in memory, but not that of a file",
    "test_ctx_mgr_rollback_if_commit_failed": "its child process opens the file without this redirection",
    "test_factory_database_arg": "it compares the name, which the redirection replaces",
}

sqlite3 = load(sys.argv[1])
plain_connect = sqlite3.connect
pool = []  # a connection to each member
in_use = {}  # the URI for each name in this test
numbers = itertools.count()


def connect(database, *arguments, **options):
    name = os.fsdecode(database)
    if options.get("uri") or "/" in name or "\0" in name:
        return plain_connect(database, *arguments, **options)
    name = next(numbers) if name == ":memory:" else name
    if name not in in_use:
        in_use[name] = take_member()
        if isinstance(name, str):
            open(name, "a").close()  # tests look for it
    if len(arguments) < 7:
        options["uri"] = True
    return plain_connect(in_use[name], *arguments, **options)


def take_member():
    """Empties a member. One that an earlier test has left inside a transaction is passed over."""
    for number in itertools.count():
        uri = f"file:{FOLDER}/pool{number}?vfs=dgraft&id=1&election_timeout_ms=50&wait_ms=40000"
        if number == len(pool):
            pool.append(plain_connect(uri, uri=True, timeout=0, check_same_thread=False))
        if uri not in in_use.values():
            try:
                pool[number].executescript("BEGIN IMMEDIATE; ROLLBACK")
            except sqlite3.OperationalError:
                continue
            EMPTY.backup(pool[number])
            emptied.append(number)
            return uri


class Result(unittest.TextTestResult):
    def startTest(self, test):
        in_use.clear()
        super().startTest(test)


def flatten(suite):
    return [test for part in suite for test in flatten(part)] if isinstance(suite, unittest.TestSuite) else [suite]


FOLDER, EMPTY, emptied = os.getcwd(), plain_connect(":memory:", check_same_thread=False), []
sqlite3.connect = sqlite3.dbapi2.connect = connect
sys.path.insert(0, os.path.dirname(sys.argv[2]))
importlib.import_module("test")
del sys.path[0]
found = flatten(unittest.defaultTestLoader.loadTestsFromName("test.test_sqlite3"))
chosen = [test for test in found if test.id().split(".")[-1] not in LEFT_OUT]
result = unittest.TextTestRunner(resultclass=Result).run(unittest.TestSuite(chosen))
commits = sum(json.loads(member.execute("PRAGMA dgraft_status").fetchone()[0])["commits"] for member in pool)
print(f"{len(chosen)} of {len(found)} tests made {commits - len(emptied)} commits on {len(pool)} members")
sys.exit(not result.wasSuccessful() or len(chosen) < 400 or commits - len(emptied) < 200)
