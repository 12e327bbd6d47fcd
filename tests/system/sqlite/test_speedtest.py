"""Prints the time of SQLite's own speedtest1 as a guest of three members, against that on a plain file."""

import os
import re
import statistics

from harness import run, until
from sql_rig import HERE, PRELOAD, Case, uri


def seconds(name):
    output = run("./speedtest1", "--size", "25", name, env={**os.environ, "LD_PRELOAD": str(PRELOAD)})
    return float(re.search(r"TOTAL\.+ +([\d.]+)s", output)[1])


class Speedtest(Case):
    def test_speedtest1(self):
        run(HERE / "fetch_sqlite")
        run("cc", "-O2", "-w", "src/test/speedtest1.c", "-o", "speedtest1", "-lsqlite3")
        leader = self.cluster(leaders=1)[0]
        until("member 1 to lead", lambda: leader.status()["leader"] == 1)
        rounds = []
        for _ in range(3):
            rounds.append((seconds(uri(guest=1)), seconds("plain")))
            for table in leader.sql("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'"):
                leader.sql(f"DROP TABLE {table}")
        guest, plain = (statistics.median(side) for side in zip(*rounds))
        print(f"\na guest takes {guest:.1f} s and a plain file {plain:.1f} s: {guest / plain:.2f} times as long")
