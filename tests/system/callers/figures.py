#!/usr/bin/env python3
"""figures.py BUILD: measures a caller's rate against that of kv.h, and its wait after the leader is killed.

Both clusters have three members on loopback, with their directories under $TMPDIR.
"""
import sys
import time
from pathlib import Path
from statistics import median

from harness import Nodes, run
from service import Service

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


def main(folder):
    build = Path(folder).absolute()
    run("cmake", "--build", build, "--target", "raftd", "raftctl", "caller_service", "caller_client", "caller_speed")
    compare_rates(build, build / "tests/system/callers")
    measure_failover(build / "tests/system/callers")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
