#!/usr/bin/env python3
"""tunnels.py BUILD [--long] [CLASS...]: tests clients that come by TCP: directly, by tunnels, and by a load balancer.

It runs in a network of its own, whose firewall drops all UDP except that between members. So only the class Relayed
can use the relay; relays.py has more about that. --long adds ssh, leaders that hang, junk, and more kills.
"""
import argparse
import contextlib
import json
import os
import socket
import struct
import sys
import time
import unittest
from pathlib import Path

from harness import DIALOGUE, Nodes, run, until
from proxies import (BALANCED, BEHIND, FORWARDED, IDS, ONLY_MEMBERS_UDP, balance, forward_by_socat, forward_by_ssh,
                     hide_members, set_firewall, use_own_network)
from service import DONE, NOT_DONE, Service, call, numbers

parser = argparse.ArgumentParser(usage=__doc__)
parser.add_argument("build", type=os.path.abspath)
parser.add_argument("--long", action="store_true")
given, chosen = parser.parse_known_args()
BUILD = Path(given.build)
PROGRAMS = BUILD / "tests/system/callers"
MIB = 2**20
MEMBERS = ",".join(f"{n}=127.0.0.1:700{n}" for n in IDS)
DIRECT = "tcp://" + ",".join(f"127.0.0.1:700{n}" for n in IDS)

long_only = unittest.skipUnless(given.long, "only with --long")


class TcpService(Service):
    def start(self, n, path=None, **options):
        super().start(n, path, listen=f"udp+tcp://0.0.0.0:700{n}", **options)


class Scene(unittest.TestCase):
    def setUp(self):
        set_firewall(ONLY_MEMBERS_UDP)

    def started(self, **options):
        service = self.enterContext(TcpService(PROGRAMS / "caller_service", PROGRAMS / "caller_client",
                                               members=MEMBERS, key="key.cluster", **options))
        run(PROGRAMS / "caller_keys", "make", "key", cwd=service.directory)
        service.start_all()
        return service

    def caller(self, service, servers, timeout=60000):
        return service.caller(servers=servers, key="key.callers", timeout=timeout)

    def expect_done(self, caller, *words):
        outcome = call(caller, *words)
        self.assertEqual((outcome.end, outcome.lost), (DONE, 0), outcome)
        return outcome

    def survive_kills(self, service, servers, kills=1, spared=None):
        """Commands, waiters and large messages are under way whenever the leader is killed."""
        caller = self.caller(service, servers)
        self.assertEqual(self.expect_done(caller, "submit", MIB, "echo", MIB).reply_size, MIB)
        caller.ask("many 20 query 0 await 9 1")
        caller.ask("load 0 4 0")
        for _ in range(4 if given.long else kills):
            if service.leader() == spared:
                service.transfer(spared % 3 + 1)
            until("the leader to keep all waiters", lambda: service.members[service.leader()].ask("waiting") == "20")
            leader = service.leader()
            caller.ask("begin query", MIB, "echo", MIB)
            service.members[leader].crash()
            self.assertEqual(self.expect_done(caller, "end").reply_size, MIB)
            service.start(leader)
        self.expect_done(caller, "submit 0 add 9 1")
        self.assertEqual(caller.ask("gather"), "20")
        done, _ = numbers(caller, "join")
        self.assertEqual(service.tallies(), {(done + 2, 0)})


class Direct(Scene):
    def test_calls_survive_kills_and_a_fork_while_udp_is_dropped(self):
        service = self.started()
        self.assertEqual(call(self.caller(service, DIRECT.removeprefix("tcp://"), 100), "query 0 total").end, NOT_DONE)
        self.survive_kills(service, "tcp://127.0.0.1:7001")  # the others are learned
        caller = self.caller(service, DIRECT)
        self.expect_done(caller, "submit 0 echo 0")
        links = self.links_of(caller)
        self.assertIn("fork", call(caller, "fork submit 0 echo 0").why)
        self.assertLessEqual(links, self.links_of(caller))
        self.expect_done(caller, "submit 0 echo 0")

    def links_of(self, process):
        """Returns the local addresses of its connections."""
        lines = run("ss", "-Htnp", "state", "established").splitlines()
        links = {line.split()[2] for line in lines if f"pid={process.pid}," in line}
        self.assertTrue(links)
        return links

    @long_only
    def test_junk_causes_no_election_and_displaces_no_caller(self):
        service = self.started(election=2000)
        caller = self.caller(service, DIRECT)
        self.expect_done(caller, "submit 0 echo 0")
        leader, before, links = service.leader(), service.statuses(), self.links_of(caller)
        junk = [b"GET / HTTP/1.1\r\n\r\n", b"dgst\xff\xff\xff\xff", b"dgst\0\0\0\0", b"",
                b"dgst" + struct.pack("<I", 65000) + bytes(30000), b"dgst" + struct.pack("<I", 64) + bytes(64)]
        for files in 4096, 100:  # the second is a shortage of descriptors
            run("prlimit", "--pid", service.members[leader].pid, f"--nofile={files}:", code=None)
            with contextlib.ExitStack() as strangers:
                for bytes_ in junk * 50:
                    last = strangers.enter_context(socket.create_connection(("127.0.0.1", 7000 + leader), 60))
                    last.sendall(bytes_)
                self.expect_done(caller, "submit 0 echo 0")
                while last.recv(100):  # the member hangs up
                    pass
        self.expect_done(self.caller(service, DIRECT), "submit 0 echo 0")
        self.assertEqual(service.statuses(), before)
        self.assertLessEqual(links, self.links_of(caller))


class Forwarded(Scene):
    def test_socat(self):
        hide_members(ONLY_MEMBERS_UDP)
        service = self.started()
        forward_by_socat(service)
        self.survive_kills(service, FORWARDED, kills=0)

    @long_only
    def test_ssh(self):
        hide_members(ONLY_MEMBERS_UDP, verdict="reject with tcp reset")
        service = self.started()
        forward_by_ssh(service)
        self.survive_kills(service, FORWARDED)


class Balanced(Scene):
    def setUp(self):
        hide_members(ONLY_MEMBERS_UDP)

    def test_callers_survive_kills(self):
        service = self.started()
        balance(service)
        self.survive_kills(service, BALANCED)

    @long_only
    def test_callers_leave_a_leader_that_hangs(self):
        service = self.started()
        balance(service)
        caller = self.caller(service, BALANCED)
        for _ in range(3):
            self.expect_done(caller, "submit 0 echo 0")
            leader = service.members[service.leader()]
            leader.pause()
            with timed("a call after the leader hung"):
                self.expect_done(caller, "submit 0 echo 0")
            leader.resume()
        self.assertEqual(service.tallies(), {(6, 0)})

    def test_kv_and_backups_follow_the_leader(self):
        nodes = self.enterContext(Nodes(BUILD / "tools/raftctl/raftctl", BUILD / "tools/raftd/raftd"))
        os.environ["DGRAFT_WITHOUT_KEY"] = "1"
        self.addCleanup(os.environ.pop, "DGRAFT_WITHOUT_KEY")

        def start(n):
            nodes.start(n, "--listen", f"udp+tcp://0.0.0.0:700{n}", "--election-timeout", 500)

        def leader():
            def named():
                status = nodes.raftctl("status", "--json", "--servers", f"tcp://{BEHIND}:7001", "--timeout", 0.3,
                                       code=None)
                return json.JSONDecoder().raw_decode(status)[0]["servers"][0]["status"]["leader"]
            return until("a leader", named, despite=(ValueError, KeyError, TypeError))

        def put(key):
            with timed(f"the put {key}"):
                self.assertEqual(client.ask(key), "done")

        for n in IDS:
            nodes.raftctl("format", f"n{n}", "--cluster", "demo", "--node", n, "--members", MEMBERS)
            start(n)
        balance(nodes)
        client = nodes.spawn("client", PROGRAMS / "kv_writer", BALANCED, **DIALOGUE)
        put("first")
        for nth in range(3 if given.long else 1):
            n = leader()
            nodes.nodes[n].crash()
            backup = nodes.spawn("backup", nodes.raftctl_path, "backup", f"backup{nth}", "--servers", BALANCED,
                                 "--timeout", 60)
            put("after-a-kill")
            self.assertEqual(backup.wait(), 0)
            start(n)
            if given.long:
                hanging = nodes.nodes[leader()]
                hanging.pause()
                put("after-a-hang")
                hanging.resume()


class Relayed(Scene):
    def test_calls_survive_kills_through_one_port(self):
        hide_members()
        service = self.started()
        (forward_by_ssh if given.long else forward_by_socat)(service)
        near = service.leader() % 3 + 1
        self.survive_kills(service, f"tcp://127.0.0.1:800{near}", spared=near)


@contextlib.contextmanager
def timed(what):
    begun = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - begun:.2f} s", file=sys.stderr)


if __name__ == "__main__":
    use_own_network()
    unittest.main(argv=[sys.argv[0], "--verbose", *chosen])
