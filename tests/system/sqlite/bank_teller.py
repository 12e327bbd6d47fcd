"""Transfers money until the file `stop` exists, and appends what it was told to a file. Arguments: EXTENSION URI FILE.

A line is "OUTCOME ID NUMBER BEGUN ENDED". NUMBER counts the transfers, including this one if it is stored."""

import contextlib
import os
import random
import sys
import time

from sql_worker import load

sqlite3 = load(sys.argv[1])


def connect(uri):
    """The other teller may need longer than `wait_ms` to start the member."""
    for _ in range(60):
        with contextlib.suppress(sqlite3.OperationalError):
            return sqlite3.connect(uri, uri=True, isolation_level=None, timeout=2)
    sys.exit("the database does not open")


def audit(connection):
    total, number = connection.execute("SELECT sum(money), (SELECT max(number) FROM done) FROM account").fetchone()
    assert total == 0, total
    return number or 0


def transfer(name):
    db.execute(random.choice(["BEGIN", "BEGIN IMMEDIATE", "BEGIN IMMEDIATE"]))
    number, amount = audit(db) + 1, random.randrange(100)
    for change in amount, -amount:
        db.execute("UPDATE account SET money = money + ?, note = randomblob(900) WHERE id = ?",
                   (change, random.randint(1, 50)))
    db.execute("INSERT INTO done VALUES (?, ?)", (number, name))
    if random.random() < 0.01:
        db.execute("REPLACE INTO t(rowid, x) VALUES (1, randomblob(?))", (random.randrange(3 << 20),))
    db.execute("COMMIT")
    return number


db, local = connect(sys.argv[2]), connect(sys.argv[2] + "&local=1")
record = open(sys.argv[3], "a", buffering=1)
unknown = None
while not os.path.exists("stop"):
    begun, name = time.monotonic(), None
    try:
        if unknown:
            found = db.execute("SELECT 1 FROM done WHERE name = ?", (unknown,)).fetchall()
            outcome, unknown = f"{'found' if found else 'absent'} {unknown} 0", None
        elif random.random() < 0.5:
            audit(local)
            outcome = f"read - {audit(db)}"
        else:
            name = os.urandom(8).hex()
            outcome = f"done {name} {transfer(name)}"
    except sqlite3.OperationalError as error:
        assert error.sqlite_errorname in ("SQLITE_BUSY", "SQLITE_IOERR_LOCK", "SQLITE_IOERR_FSYNC"), error
        db.rollback()
        unknown = name if error.sqlite_errorname == "SQLITE_IOERR_FSYNC" else unknown
        outcome = f"{'unknown' if unknown else 'refused'} {name} 0"
    record.write(f"{outcome} {begun} {time.monotonic()}\n")
    time.sleep(0.002)
