#!/usr/bin/env python3
"""figures.py BUILD [MODE]: measures a caller's rate against that of kv.h, and its wait after the leader is killed.

With `waiters` it measures questions that wait instead, with `tcp` a caller by TCP against one by UDP, and with `relay`
one that reaches only a follower against one that reaches the leader.
All clusters have three members on loopback, with their directories under $TMPDIR.
"""
import sys
import time
from itertools import product
from pathlib import Path
from statistics import median

from harness import Nodes, run
from proxies import BEHIND, IDS, hide_members, use_own_network
from service import Service, call

KILLS = 21


def compare_rates(build, programs):
    with (Nodes(build / "tools/raftctl/raftctl", build / "tools/raftd/raftd") as nodes,
          Service(programs / "caller_service", programs / "caller_client", election=2000) as service):
        nodes.format(base=7100)
        for n in nodes.at:
            nodes.start(n, "--election-timeout", 2000)
        service.start_all()
        servers = ",".join(nodes.at.values())
        nodes.raftctl("put", "first", "1", "--servers", servers, "--timeout", 30)
        for threads in 1, 256:
            lines = run(programs / "caller_speed", servers, service.servers, threads).splitlines()
            calls, puts = zip(*(map(float, line.split()) for line in lines))
            ratios = [call / put for call, put in zip(calls, puts)]
            print(f"{threads} threads: caller.h {median(calls):.0f}/s, kv.h {median(puts):.0f}/s; "
                  f"median ratio {median(ratios):.2f}, from {min(ratios):.2f} to {max(ratios):.2f}", flush=True)


def measure_failover(programs):
    with Service(programs / "caller_service", programs / "caller_client", election=None) as service:
        service.start_all()
        caller = service.caller()
        waits = []
        for _ in range(KILLS):
            waits.append(service.time_failover(caller))
            time.sleep(0.5)
        print(f"wait after {KILLS} kills of the leader: median {median(waits):.1f} ms, "
              f"from {min(waits):.1f} to {max(waits):.1f}")


def measure_waiters(programs):
    with Service(programs / "caller_service", programs / "caller_client", election=2000) as service:
        leader = service.start_all()
        before = service.statuses()
        lines = run(programs / "caller_speed", "waiters", service.servers, service.members[leader].pid).splitlines()
        service.leader()
        if max(term for _, term in service.statuses()) != max(term for _, term in before) + 1:
            print("there was more than one election, so the CPU time and the kill may be those of a follower")
    figures = {}
    for name, *values in map(str.split, lines):
        figures.setdefault(name, []).append([*map(float, values)])
    wakes = [ms for ms, in figures["wake"]]
    print(f"DONE to the answer of one waiter: median {median(wakes):.3f} ms, at most {max(wakes):.3f}")
    sides = {"rates": ("1,000 waiters", "without"), "owners": ("1,000 waiters of their caller", "with another's")}
    for (name, (first, second)), threads in product(sides.items(), (1, 256)):
        beside, alone = zip(*figures[f"{name}-{threads}"])
        ratios = [one / other for one, other in zip(beside, alone)]
        print(f"{threads} threads: {median(beside):.0f} commands/s with {first}, {median(alone):.0f} {second}; "
              f"median ratio {median(ratios):.2f}, from {min(ratios):.2f} to {max(ratios):.2f}")
    print(f"leader with 1,000 idle waiters on four callers: {figures['idle'][0][0]:.1%} of a CPU")
    print(f"kill of the leader under them: all answered {figures['kill'][0][0]:.0f} ms after the next DONE; "
          f"{figures['failed'][0][0]:.0f} calls failed")


def compare_ways(programs, service, **ways):
    for threads in 1, 256:
        lines = run(programs / "caller_speed", "ways", *ways.values(), threads, service.directory / "key.callers")
        sides = [*zip(*(map(float, line.split()) for line in lines.splitlines()))]
        ratios = [one / other for one, other in zip(*sides)]
        rates = (f"{name} {rate:.0f}/s, {1000 * threads / rate:.3f} ms a call;"
                 for name, rate in zip(ways, map(median, sides)))
        print(f"{threads} threads:", *rates,
              f"median ratio {median(ratios):.2f}, from {min(ratios):.2f} to {max(ratios):.2f}", flush=True)


def compare_relay(programs):
    use_own_network()
    hide_members()
    with Service(programs / "caller_service", programs / "caller_client", election=2000, key="key.cluster",
                 members=",".join(f"{n}=127.0.0.1:700{n}" for n in IDS)) as service:
        run(programs / "caller_keys", "make", "key", cwd=service.directory)
        for n in IDS:
            service.start(n, listen=f"udp+tcp://0.0.0.0:700{n}")
        leader = service.leader()
        compare_ways(programs, service, relayed=f"tcp://{BEHIND}:700{leader % 3 + 1}",
                     direct=f"tcp://{BEHIND}:700{leader}")


def compare_tcp(programs):
    def keyed(election):
        service = Service(programs / "caller_service", programs / "caller_client", election=election,
                          key="key.cluster", listen="udp+tcp://")
        run(programs / "caller_keys", "make", "key", cwd=service.directory)
        return service

    with keyed(2000) as service:
        service.start_all()
        compare_ways(programs, service, TCP="tcp://" + service.servers, UDP=service.servers)
    with keyed(None) as service:
        service.start_all()
        waits = {"tcp://": [], "": []}
        for scheme in [*waits] * KILLS:
            with service.caller(servers=scheme + service.servers, key="key.callers") as caller:
                call(caller, "submit 0 echo 0")
                waits[scheme].append(service.time_failover(caller, worker=sum(map(len, waits.values()))))
            time.sleep(0.5)
        tcp_ms, udp_ms = map(median, waits.values())
        print(f"median wait after {KILLS} kills of the leader each: TCP {tcp_ms:.1f} ms, UDP {udp_ms:.1f} ms; "
              f"ratio {tcp_ms / udp_ms:.2f}")


def main(folder, mode=None):
    build = Path(folder).absolute()
    run("cmake", "--build", build, "--target", "raftd", "raftctl", "callers_programs", "caller_speed")
    if mode == "waiters":
        measure_waiters(build / "tests/system/callers")
    elif mode == "tcp":
        compare_tcp(build / "tests/system/callers")
    elif mode == "relay":
        compare_relay(build / "tests/system/callers")
    else:
        compare_rates(build, build / "tests/system/callers")
        measure_failover(build / "tests/system/callers")


if __name__ == "__main__":
    is_valid = len(sys.argv) == 2 or sys.argv[2:] in (["waiters"], ["tcp"], ["relay"])
    sys.exit(main(*sys.argv[1:]) if is_valid else __doc__)
