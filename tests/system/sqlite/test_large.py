"""A database of 1 GB needs little memory, and a restart does not copy it."""

import filecmp
import re
import time
from pathlib import Path

from sql_rig import Case, data, rows


def figure(worker, file, name):
    return int(re.search(rf"^{name}:\s*(\d+)", Path(f"/proc/{worker.pid}/{file}").read_text(), re.M)[1])


def peak_mb(worker):
    return figure(worker, "status", "VmHWM") * 1024 / 1e6


class Large(Case):
    def test_filling_vacuum_and_restarts(self):
        members = first, second, _ = self.cluster(election_timeout_ms=1000)
        empty = list(map(peak_mb, members))

        def step(title, *statements):
            begun = time.monotonic()
            first.sql(*statements)
            for n, member in enumerate(members, 1):
                member.open(f"m{n}", db="newest", wait_ms=300000).sql("PRAGMA schema_version", db="newest")
            more = [round(peak_mb(member) - before) for member, before in zip(members, empty)]
            print(f"{title}: {time.monotonic() - begun:.0f} s, {data('m1').stat().st_size / 1e6:.0f} MB; "
                  f"more memory, MB: {more}")
            self.assertLessEqual(max(more), 64)
        step("filling", *[f"INSERT INTO t {rows(25000, 3900)}"] * 10)
        second.sql("BEGIN", "PRAGMA schema_version")
        step("VACUUM, beside a reader", "DELETE FROM t WHERE rowid < 100", "VACUUM")
        self.assertEqual(second.sql("SELECT count(*) FROM t"), [250000])
        self.assertTrue(all(filecmp.cmp(data("m1"), data(other), shallow=False) for other in ("m2", "m3")))
        Path("same").hardlink_to(data("m1"))
        for ending in "end", "crash":
            getattr(first, ending)()
            first = self.worker().open()
            first.sql("INSERT INTO t VALUES (1)")
            print(f"start after its {ending}: {figure(first, 'io', 'rchar') / 1e6:.0f} MB read, "
                  f"{figure(first, 'io', 'wchar') / 1e6:.0f} MB written")
            self.assertTrue(data("m1").samefile("same"))
