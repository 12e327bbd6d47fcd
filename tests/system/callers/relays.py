#!/usr/bin/env python3
"""relays.py BUILD [CLASS...]: tests raftctl and kv.h at one TCP address, with a key, in a network of its own.

OnePort is quick. Slow and Balanced take minutes, and print their figures.
"""
import json
import os
import resource
import statistics
import sys
import threading
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import PATIENCE, TOP, Nodes, run, until
from proxies import (BALANCED, BEHIND, FORWARDED, ONLY_MEMBERS_UDP, balance, balance_as_in_manual, forward_by_socat,
                     forward_slowly, hide_members, set_firewall, use_own_network)

BUILD = Path(sys.argv[1]).absolute()
POLICIES = "roundrobin", "leastconn", "random", "source"
CLIENTS = 300


class Scene(unittest.TestCase):
    def start_cluster(self, count=3):
        hide_members()
        self.ids = range(1, count + 1)
        self.members = ",".join(f"{n}=127.0.0.1:700{n}" for n in self.ids)
        self.room = self.enterContext(Nodes(BUILD / "tools/raftctl/raftctl", BUILD / "tools/raftd/raftd"))
        self.room.raftctl("key", "new", "key")
        for n in self.ids:
            self.room.raftctl("format", f"n{n}", "--cluster", "demo", "--node", n, "--members", self.members)
            self.start(n)
        self.settle()

    def start(self, n):
        self.room.start(n, "--listen", f"udp+tcp://0.0.0.0:700{n}", "--key", "key", "--election-timeout", 1000,
                        "--spares", 0, "--http", f"{BEHIND}:900{n}")

    def raftctl(self, servers, *arguments, timeout=PATIENCE, **options):
        return self.room.raftctl(*arguments, "--servers", servers, "--key", "key", "--timeout", timeout, **options)

    def settle(self):
        self.raftctl(self.members, "status", "--wait")
        self.leader = json.loads(self.raftctl(self.members, "member", "list", "--json"))["leader"]
        self.near, self.far, *_ = (n for n in self.ids if n != self.leader)
        self.port = f"tcp://127.0.0.1:800{self.near}"

    def open_client(self, servers):
        import dgraft
        return dgraft.Client(servers, key_file=self.room.directory / "key")


class OnePort(Scene):
    def test_an_operator_needs_another_only_to_add_a_member(self):
        self.start_cluster()
        forward_by_socat(self.room)
        self.raftctl(self.port, "put", "color", "blue")
        for servers in self.port, FORWARDED, f"{self.port},{BEHIND}:700{self.near}":
            rows = json.loads(self.raftctl(servers, "status", "--wait", "--json"))["servers"]
            self.assertEqual([row["status"]["node"] for row in rows], [1, 2, 3])

        hide_members(verdict="reject with tcp reset")
        self.raftctl(self.port, "transfer", self.far)
        self.room.nodes[self.far].crash()
        self.raftctl(self.port, "put", "color", "red")
        self.assertIn(f"--listen udp+tcp://127.0.0.1:700{self.far}",
                      self.room.raftctl("format", "new", "--node", self.far, "--replace", self.port, "--key", "key"))
        self.raftctl(self.port, "member", "remove", self.far)

        self.assertIn("--listen udp+tcp://",
                      self.room.raftctl("format", "n4", "--node", 4, "--join", self.members, "--key", "key"))
        self.start(4)
        self.assertIn("forward a port", self.raftctl(self.port, "member", "add", "4=127.0.0.1:7004", code=1))

    def test_a_client_that_reaches_the_leader_sends_nothing_through_the_relay(self):
        """On a busy machine the relay may win the first race, so only the later puts count."""
        def put_without_relay():
            set_firewall(*rules, "udp sport != 7001-7009 counter")
            for _ in range(10):
                client.put("key", "value")
            return "packets 0 " in run("nft", "list", "ruleset")

        self.start_cluster()
        forward_by_socat(self.room)
        hidden = ["ip daddr 127.0.0.1 tcp dport 7001-7009 drop"]
        for servers, rules in (self.port, []), (f"{self.port},127.0.0.1:800{self.leader}", hidden):
            with self.open_client(servers) as client:
                until("puts without the relay", put_without_relay)


class Slow(Scene):
    def test_a_tunnel_may_take_five_seconds_to_connect(self):
        self.start_cluster()
        forward_slowly(self.room, self.near, round_trip=0, connecting=5)
        self.raftctl(self.port, "put", "color", "blue", timeout=10)
        self.raftctl(self.port, "member", "list", timeout=10)
        self.room.raftctl("status", "--servers", self.port, "--key", "key")

        self.room.spawn("serve", self.room.raftctl_path, "serve", "-s", self.port, "--key", "key", "--http", 9000)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        until("a healthy watch", lambda: opener.open("http://127.0.0.1:9000/health").read(), despite=OSError)

    def test_mistakes_in_addresses_are_reported(self):
        self.start_cluster()
        forward_by_socat(self.room)
        self.assertLess(time_call(lambda: self.room.raftctl("status", "--servers", BALANCED, code=1)), 9)
        self.assertIn("not an address", self.raftctl(self.port, "member", "add", "4=bad", code=1))
        self.assertNotIn("listed address", self.raftctl(self.port, "status"))

        self.raftctl(self.port, "member", "move", f"{self.far}=127.0.0.1:7009")
        warning = f"node {self.far} at its listed address"
        until("a warning", lambda: warning in self.raftctl(self.port, "status", timeout=2, code=None))

    def test_a_megabyte_fits_the_timeout_at_a_round_trip_of_250_ms(self):
        self.start_cluster()
        for n in self.ids:
            forward_slowly(self.room, n, round_trip=0.25)
        value = os.urandom(10**6)
        for ends in [self.leader], [self.near], [self.near, self.far, self.leader]:
            with self.open_client([f"tcp://127.0.0.1:800{n}" for n in ends]) as client:
                seconds = time_call(client.put, "large", value), time_call(client.get, "large")
                self.assertEqual(client.get("large"), value)
                print(f"ports to {ends}, leader {self.leader}: put {seconds[0]:.1f} s, get {seconds[1]:.1f} s")


class Balanced(Scene):
    def put_during(self, what, servers, fault=lambda: None):
        """Half of the clients stay open, and the others are new for each put. None may fail."""
        def keep_putting(nth):
            times = []
            time.sleep(2 * nth / CLIENTS)
            while not stop.is_set():
                with self.open_client(servers) as client:
                    times.append(time_call(client.put, f"key{nth}", "value"))
                    while not stop.wait(2) and nth % 2:
                        times.append(time_call(client.put, f"key{nth}", "value"))
            return times

        stop = threading.Event()
        with self.subTest(what), ThreadPoolExecutor(CLIENTS) as pool:
            results = pool.map(keep_putting, range(CLIENTS))
            try:
                time.sleep(3)
                fault()
                self.raftctl(servers, "member", "list", timeout=10)
                time.sleep(3)
            finally:
                stop.set()
            times = sum(results, [])
            print(f"{what}: {len(times)} puts, median {statistics.median(times):.3f} s, longest {max(times):.1f} s")

    def test_no_put_fails_with_seven_members_and_any_policy(self):
        self.start_cluster(7)
        for nth, policy in enumerate(POLICIES):
            with (balance_as_in_manual(self.room, self.ids, policy),
                  balance_as_in_manual(self.room, self.ids, policy, port=8010)):
                servers = BALANCED, f"{BALANCED},127.0.0.1:8010"
                self.put_during(policy, BALANCED)

                self.lead_from_drawn_member()
                self.put_during(f"{policy}, leader killed", servers[nth % 2], self.room.nodes[self.leader].crash)
                self.start(self.leader)

                self.lead_from_drawn_member()
                self.put_during(f"{policy}, leader hangs", servers[1 - nth % 2], self.room.nodes[self.leader].pause)
                self.room.nodes[self.leader].resume()
                self.settle()

    def lead_from_drawn_member(self):
        """With `source`, all clients then lose their links together with the leader."""
        self.settle()
        time.sleep(3)  # for haproxy's checks
        rows = json.loads(self.raftctl(BALANCED, "status", "--wait", "--json"))["servers"]
        self.raftctl(BALANCED, "transfer", max(rows, key=lambda row: row["server"])["status"]["node"])
        self.settle()

    def test_no_put_fails_if_a_firewall_drops_the_relays_datagrams(self):
        self.start_cluster(5)
        balance_as_in_manual(self.room, self.ids, "random")
        for rule in ONLY_MEMBERS_UDP, "udp dport != 7001-7009 drop", "udp sport != 7001-7009 reject":
            hide_members(rule)
            for _ in range(20):
                self.raftctl(BALANCED, "put", "color", "blue", timeout=10)

    def test_raftctl_leaves_a_member_that_is_cut_off(self):
        self.start_cluster()
        balance(self.room)
        hide_members(f"udp sport 700{self.near} drop", f"udp dport 700{self.near} drop", ONLY_MEMBERS_UDP)
        time.sleep(3)
        for _ in self.ids:
            self.raftctl(BALANCED, "backup", "copy", timeout=10)
        for _ in self.ids:
            self.raftctl(BALANCED, "put", "color", "blue", timeout=2)


def time_call(function, *arguments):
    begun = time.monotonic()
    function(*arguments)
    return time.monotonic() - begun


if __name__ == "__main__":
    use_own_network()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.environ.setdefault("DGRAFT_LIBRARY", str(BUILD / "libdgraft_shared.so.0"))
    sys.path.append(str(TOP / "tools/python"))
    unittest.main(argv=[sys.argv[0], "--verbose", *sys.argv[2:]])
