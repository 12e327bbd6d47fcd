#!/usr/bin/env python3
"""bench_spread.py RAFTCTL: checks the sizes of the commands that `raftctl bench --spread` replicates, by reading them
from a member's files while the benchmark runs."""

import json
import struct
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

RAFTCTL = sys.argv.pop(1)
COMMANDS = 400
PATIENCE_S = 60
DATAGRAM_BYTES = 512
FLOOR_HEAD_BYTES = 104
RECORD_HEADER_BYTES = 40


def sizes_in_log(member):
    command = [RAFTCTL, "log", member, "--json", "--prefix", "x", "--to", str(2 * COMMANDS)]
    lines = subprocess.run(command, capture_output=True, check=False).stdout.splitlines()
    return [len(entry["command"]) for entry in map(json.loads, lines) if "command" in entry]


def sizes_in_floor(member):
    """Joins the datagrams at the start of the file, and returns the sizes of the intact records in them."""
    try:
        with open(member / "floor", "rb") as file:
            data = file.read(COMMANDS * DATAGRAM_BYTES)
    except FileNotFoundError:
        return []

    records = b""
    while len(data) >= DATAGRAM_BYTES and 0 < (size := struct.unpack_from("I", data, 12)[0]) <= DATAGRAM_BYTES:
        records += data[FLOOR_HEAD_BYTES:size]
        data = data[size:]

    sizes = []
    while len(records) >= RECORD_HEADER_BYTES:
        size, = struct.unpack_from("I", records)
        if size == 0 or records.count(b"x", RECORD_HEADER_BYTES, RECORD_HEADER_BYTES + size) != size:
            break
        sizes.append(size)
        records = records[RECORD_HEADER_BYTES + (size + 7) // 8 * 8:]
    return sizes


class Spread(unittest.TestCase):
    def await_sizes(self, bench, directory, read_sizes):
        while bench.poll() is None:
            for member in Path(directory).glob("*/*2"):
                if len(sizes := read_sizes(member)) >= COMMANDS:
                    return sizes
            time.sleep(0.02)
        self.fail("the benchmark ended before its commands could be read")

    def expect_mixed_sizes(self, options, read_sizes):
        """There are fewer callers than sizes, so each caller must vary its size."""
        words = f"bench --bytes 16 --spread 50 --outstanding 12 --rounds 1 --seconds {PATIENCE_S} {options}".split()
        with tempfile.TemporaryDirectory() as directory:
            with subprocess.Popen([RAFTCTL, *words, "--dir", directory], stderr=subprocess.PIPE) as bench:
                try:
                    sizes = self.await_sizes(bench, directory, read_sizes)
                finally:
                    bench.kill()  # its members end with it; a gentler signal would wait for their load
                    sys.stderr.buffer.write(bench.communicate()[1])  # returns when all members have ended

        self.assertEqual(set(sizes), set(range(8, 25)))
        self.assertAlmostEqual(sum(sizes) / len(sizes), 16, delta=1)

    def test_node(self):
        self.expect_mixed_sizes("--replica --load node", sizes_in_log)

    def test_asynchronous_calls(self):
        self.expect_mixed_sizes("--replica --load async-follower", sizes_in_log)

    def test_blocking_calls(self):
        self.expect_mixed_sizes("--replica --load threads-leader", sizes_in_log)

    def test_floor(self):
        self.expect_mixed_sizes(f"--floor-only --datagram-bytes {DATAGRAM_BYTES}", sizes_in_floor)


if __name__ == "__main__":
    unittest.main()
