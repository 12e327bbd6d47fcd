"""Processes and clusters for the tests of replicated SQLite. The environment's DGRAFT_BUILD is the build folder."""

import contextlib
import ctypes
import http.client
import json
import os
import pickle
import struct
import subprocess
import sys
import textwrap
from pathlib import Path

import harness
from harness import DIALOGUE, PATIENCE, Process, address, member_list, run
from same_files import database_in

HERE = Path(__file__).resolve().parent
BUILD = Path(os.environ["DGRAFT_BUILD"]).resolve()
EXTENSION = BUILD / "tools/sqlite/libdgraft_sqlite.so"
PRELOAD = BUILD / "tools/sqlite/libdgraft_sqlite_preload.so"
TOOL = BUILD / "tools/sqlite/dgraft-sqlite"
RAFTCTL = BUILD / "tools/raftctl/raftctl"
MEMBERS = member_list()
BEHIND_RELAY = 7010  # the base port of members whose listed addresses the relay has
NOT_DONE, UNKNOWN = "SQLITE_IOERR_LOCK", "SQLITE_IOERR_FSYNC"
DAY_MS = 86400000

os.environ["DGRAFT_WITHOUT_KEY"] = "1"  # many tests give `members` and no key


def uri(name="m1", **settings):
    """Calls wait long unless a test says otherwise, because the machine may be busy."""
    return f"file:{name}?vfs=dgraft" + "".join(f"&{k}={v}" for k, v in {"wait_ms": 40000, **settings}.items())


def rows(count, size):
    return f"WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < {count}) SELECT randomblob({size}) FROM n"


def data(name):
    return Path(f"{name}.dgraft/data")


def lose_end_of_log(member="m3", first_lost=b"the last commit"):
    """Erases a crashed member's log from these bytes on, so that Raft cannot notice the loss."""
    directory = Path(f"{member}.dgraft/raft")
    for segment in directory.glob("log-*"):
        kept, found, rest = segment.read_bytes().partition(first_lost)
        segment.write_bytes(kept + bytes(len(found + rest)))
    forget_floor(directory / "state")


def forget_floor(state):
    """A member that is idle for a heartbeat notes in `state` where its log ends (docs/log-format.md). Whether it did so
    before a kill depends on the machine's speed, so this sets each slot's note back to the first batch."""
    checksum = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    checksum.argtypes, checksum.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64
    slots = bytearray(state.read_bytes())
    for at in range(0, len(slots), 4096):
        if struct.unpack_from("<Q", slots, at + 128)[0] > 1:
            struct.pack_into("<3Q", slots, at + 128, 1, 1, 0)
            struct.pack_into("<Q", slots, at + 8, 0)
            struct.pack_into("<Q", slots, at + 8, checksum(bytes(slots[at:at + 4096]), 4096))
    state.write_bytes(slots)


def http_get(server, path, seconds=PATIENCE):
    """Returns the status and the body."""
    with contextlib.closing(http.client.HTTPConnection(server, timeout=seconds)) as connection:
        connection.request("GET", f"/{path}")
        response = connection.getresponse()
        return response.status, response.read().decode()


class Failure(Exception):
    """Has SQLite's code and message."""


class Worker(Process):
    """A process of sql_worker.py. Its usual connection is `db`."""

    def send(self, source):
        pickle.dump(textwrap.dedent(source), self.stdin)
        self.stdin.flush()

    def receive(self):
        code, value = pickle.load(self.stdout)
        if code:
            raise Failure(code, value)
        return value

    def __call__(self, source):
        self.send(source)
        return self.receive()

    def open(self, name="m1", db="db", timeout=30, **settings):
        self(f"{db} = connect({uri(name, **settings)!r}, {timeout})")
        return self

    def sql(self, *statements, db="db"):
        """Returns the first column of the last statement."""
        return self(f"[[row[0] for row in {db}.execute(statement)] for statement in {statements!r}][-1]")

    def status(self):
        return json.loads(self.sql("PRAGMA dgraft_status")[0])

    def logged(self):
        """Joins the pieces of long lines."""
        return "\n".join(self("log")).replace("\ndgraft:  ", " ")

    def outcome(self, *statements, db="db"):
        """As `sql`, but returns the code of a failure."""
        try:
            return self.sql(*statements, db=db)
        except Failure as failure:
            return failure.args[0]

    def received_outcome(self):
        """As `receive`, but returns the code of a failure."""
        try:
            return self.receive()
        except Failure as failure:
            return failure.args[0]

    def end(self):
        self.stdin.close()
        assert self.wait(PATIENCE) == 0


class Case(harness.Case):
    def setUp(self):
        super().setUp()
        self.relay = None
        self.environment = dict(os.environ)

    def worker(self, *arguments, **options):
        return self.spawn(sys.executable, "-B", HERE / "sql_worker.py", EXTENSION, *arguments, kind=Worker,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.environment, **options)

    def require_keys(self):
        """Gives later workers the environment of a user, who has not waived the key."""
        del self.environment["DGRAFT_WITHOUT_KEY"]

    def stop_log_time(self):
        """Stops the log's time for later workers, so that no delay costs a writer its write token."""
        self.preload("stopped_log_time")

    def preload(self, name):
        self.environment["LD_PRELOAD"] = str(BUILD / f"tests/system/sqlite/lib{name}.so")
        assert Path(self.environment["LD_PRELOAD"]).exists(), "the loader would only warn of a missing library"

    def alone(self, *arguments, **settings):
        """Returns the only member of m1, whose table t is empty."""
        member = self.worker(*arguments).open(id=1, election_timeout_ms=100, **settings)
        member.sql("CREATE TABLE t(x)")
        return member

    def cluster(self, **settings):
        """Returns the members of m1 to m3, whose table t is empty."""
        run(RAFTCTL, "key", "new", "key")
        members = [self.worker() for _ in range(3)]
        for n, member in enumerate(members, 1):
            listen = address(n, BEHIND_RELAY) if self.relay else ""
            member.send(f"db = connect({uri(f'm{n}', id=n, members=MEMBERS, key='key', listen=listen, **settings)!r})")
        for member in members:
            member.receive()
        members[0].sql("CREATE TABLE t(x)")
        for member in members:
            self.assertEqual(member.sql("SELECT x FROM t"), [])
        return members

    def raftctl(self, *arguments, **options):
        servers = member_list(base=BEHIND_RELAY) if self.relay else MEMBERS
        return run(RAFTCTL, *arguments, "--servers", servers, "--key", "key", "--timeout", "60", **options)

    def start_relay(self):
        ways = [f"{n}={address(n)},{address(n, BEHIND_RELAY)}" for n in (1, 2, 3)]
        self.relay = self.spawn(BUILD / "tests/system/cluster/dgraft_relay", *ways, **DIALOGUE)
        self.assertEqual(self.relay.stdout.readline(), "ready\n")

    def network(self, *rules):
        for rule in rules:
            self.assertEqual(self.relay.ask(rule), "ok")

    def carried_bytes(self, source, target):
        return int(self.relay.ask("counts", source, target).split()[1].removeprefix("bytes="))

    def fails(self, code):
        return self.assertRaisesRegex(Failure, f"'{code}'")

    def assert_equal_files(self, members):
        for member in members:
            self.assertEqual(member.sql("PRAGMA integrity_check"), ["ok"])
        self.assertEqual(len({database_in(data(f"m{n}")) for n in (1, 2, 3)}), 1)
