"""raftd and a replica work on small volumes. raftd keeps reads and deletes when its volume fills, says so in its
status, and answers local reads without a majority.

    volume.py RAFTCTL RAFTD FAULTY_HOST SMALL_REPLICA
"""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import PATIENCE, Nodes, fill_disk, member_list, run, small_disk, until, use_own_mounts

CLIENTS = 4


class Stage(Nodes):
    def disk(self, name, mib):
        return self.enter_context(small_disk(self.directory / f"disk{name}", mib))

    def status(self):
        return json.loads(self.raftctl("status", "--json", "-s", ",".join(self.at.values()), code=None))

    def begin(self, count, mib, port):
        for n in range(1, count + 1):
            (self.disk(n, mib) / "node").mkdir()
            (self.directory / f"n{n}").symlink_to(f"disk{n}/node")
        self.format(count, port)
        for n in self.at:
            self.start(n, "--election-timeout", "1000")
        (self.directory / "large").write_bytes(bytes(10**6))
        self.ask("put", "greeting", "hello")

    def ask(self, *arguments, **options):
        return self.raftctl(*arguments, "-s", ",".join(self.at.values()), "-t", PATIENCE, **options)

    def fill(self, prefix):
        """Stores large values until one is refused."""
        for number in range(200):
            if "disk is too full" in self.ask("put", f"{prefix}.{number}", "@large", code=None):
                return
        raise AssertionError("no put was refused")


def own_data_fills_the_volume(stage):
    stage.begin(1, 200, 7000)
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(stage.fill, range(CLIENTS)))
        keys = stage.ask("list").split()[:-1]
        assert 70 <= len(keys) <= 90, keys
        list(pool.map(lambda _: stage.ask("put", keys[0], "@large"), range(130)))  # more than the free space
    assert stage.ask("get", "greeting") == "hello"
    assert "disk is too full" in stage.ask("put", "more", "@large", code=1)
    until("the status to say so", lambda: stage.status()["writes"] == "store_full")
    # For a second after a snapshot, the status may still count the old one, and advise freeing space.
    until("the advice", lambda: "larger volumes" in stage.ask("status", code=1))
    stage.ask("delete", keys[0])
    stage.ask("put", "more", "@large")


def the_smallest_volume_works_after_a_restore(stage):
    def overwrite():
        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(lambda _: stage.ask("put", "key.0", "@large"), range(30)))
        assert "disk is too full" in stage.ask("put", "more", "@large", code=1)
        assert "No space" not in stage.nodes[1].log()

    stage.begin(1, 16, 7020)
    stage.fill("key")
    overwrite()
    stage.nodes[1].stop()
    new = stage.disk("new", 16) / "node"
    stage.raftctl("restore", new, "--from", "n1", "--cluster", "again", "--node", 1, "--members", member_list(1, 7020))
    (stage.directory / "n1").unlink()
    (stage.directory / "n1").symlink_to(new)
    stage.start(1)
    overwrite()


def a_replica_works_on_four_mib(stage):
    program, backup = sys.argv[4], stage.directory / "backup"
    said = run(program, stage.disk(1, 4) / "replica", 10000, backup)  # 5 MB of commands
    said += run(program, stage.disk(2, 4) / "replica", 10000, stage.directory / "second", backup)
    assert "counted to 20000" in said and "No space" not in said, said


def other_files_fill_the_leaders_volume(stage):
    stage.begin(3, 64, 7010)
    until("node 1 to lead", lambda: "leads" in stage.ask("transfer", 1, code=None))
    fill_disk(stage.directory / "disk1")
    stage.ask("put", "more", "@large")

    local = ("--local", "-s", stage.at[3])
    until("node 3 to have the key", lambda: stage.raftctl("list", *local).split() == ["greeting", "more"])
    stage.nodes[1].crash()
    stage.nodes[2].crash()
    stage.raftctl("get", "greeting", "-s", stage.at[3], "-t", "0.3", code=1)
    assert stage.raftctl("get", "greeting", *local) == "hello"
    assert '"hello"' in stage.raftctl("list", "--json", "g", *local)


use_own_mounts()
for case in (own_data_fills_the_volume, the_smallest_volume_works_after_a_restore, a_replica_works_on_four_mib,
             other_files_fill_the_leaders_volume):
    with Stage(*sys.argv[1:3]) as nodes:
        case(nodes)
