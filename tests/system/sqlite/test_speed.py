"""Prints the transactions a second of members, a guest and plain SQLite: medians of five rounds, in turns."""

import statistics

from harness import until
from sql_rig import Case, rows

LOADS = {"insert": "INSERT INTO t VALUES (randomblob(100))", "read": "SELECT x FROM t WHERE rowid = 1",
         "1,000 rows": f"INSERT INTO t {rows(1000, 100)}"}

MEASURE = """
    import time
    count, begun = 0, time.monotonic()
    while time.monotonic() < begun + 0.2:
        {db}.execute({statement!r}).fetchall()
        count += 1
    count / (time.monotonic() - begun)"""


class Speed(Case):
    def test_speed(self):
        members = leader, follower, _ = self.cluster(leaders=1)
        until("member 1 to lead", lambda: follower.status()["leader"] == 1)
        guest = self.worker().open()
        for mode in "delete", "wal":
            guest(f"{mode} = connect('file:{mode}')")
            guest.sql(f"PRAGMA journal_mode = {mode}", "CREATE TABLE t(x)", db=mode)
        sides = {"leader": (leader, "db"), "follower": (follower, "db"), "guest": (guest, "db"),
                 "local=1": (leader.open(db="local", local=1), "local"),
                 "plain": (guest, "delete"), "plain, WAL": (guest, "wal")}
        print("\n|", " | ".join(["transaction", *sides]), "|")
        for title, statement in LOADS.items():
            rounds = [[worker(MEASURE.format(db=db, statement=statement)) for worker, db in sides.values()]
                      for _ in range(5)]
            print("|", " | ".join([title, *(f"{statistics.median(rates):,.0f}" for rates in zip(*rounds))]), "|")
        self.assert_equal_files(members)

    def test_scan(self):
        """Prints the time of a guest's scan of 21 MB, against that of a plain file."""
        self.alone()
        guest = self.worker().open()
        guest("plain = connect('file:plain')")
        guest.sql("CREATE TABLE t(x)", db="plain")
        for db in "db", "plain":
            guest.sql(f"INSERT INTO t {rows(200000, 96)}", db=db)
        rates = [[guest(MEASURE.format(db=db, statement="SELECT sum(length(x)) FROM t")) for db in ("plain", "db")]
                 for _ in range(15)]
        print(f"\na guest's scan takes {statistics.median(plain / db for plain, db in rates):.2f} times as long")
