#!/usr/bin/env python3
"""job_queue.py JOBS WORKER RAFTCTL [outage]: docs/examples/job_queue.c loses no job when workers and leaders die.
With `outage`: no live worker loses its lease of 10 s while a majority is down for 15 s."""
import json
import os
import subprocess
import sys
import time

from harness import PATIENCE, Room, member_list, run, until

SHORT_LEASE_MS, LONG_LEASE_MS = 300, 3600000


class Queue(Room):
    def __init__(self, jobs, worker, raftctl):
        super().__init__()
        self.jobs_path, self.worker_path, self.raftctl_path = map(os.path.abspath, (jobs, worker, raftctl))
        self.members = {}

    def start_member(self, n):
        self.members[n] = self.spawn(f"n{n}", self.jobs_path, f"n{n}", n, member_list())

    def start_worker(self, name, lease_ms, stdin=subprocess.PIPE):
        """With a pipe, the worker stays in its first job until it gets a line."""
        return self.spawn(name, self.worker_path, name, lease_ms, member_list(), stdin=stdin)

    def raftctl(self, *words, **options):
        return run(self.raftctl_path, *words, "--servers", member_list(), "--timeout", PATIENCE, **options).strip()

    def leader(self):
        def leaders():
            servers = json.loads(self.raftctl("status", "--json", code=None))["servers"]
            statuses = [server.get("status") or {} for server in servers]
            return [status["node"] for status in statuses if status.get("role") == "leader"]
        return until("a leader", leaders)[0]


def jobs_of(worker):
    return [line for line in worker.log().splitlines() if line.startswith("job-")]


def check_that_a_job_wakes_one_worker(queue):
    workers = {name: queue.start_worker(name, LONG_LEASE_MS) for name in ("first", "second")}
    for job in "job-a", "job-b":
        assert queue.raftctl("submit", f"add {job} some text") == "ok"
    until("both workers to have a job", lambda: all(map(jobs_of, workers.values())))
    assert sorted(map(jobs_of, workers.values())) == [["job-a some text"], ["job-b some text"]]
    for name, worker in workers.items():
        os.write(worker.stdin.fileno(), b"\n")
        queue.raftctl("query", "finished " + jobs_of(worker)[0].split()[0])
        worker.crash()
        queue.raftctl("submit", f"renew {name} 0")
    assert queue.raftctl("submit", "add job-a some text") == "known"
    for wrong in "add", "add " + "x" * 32, "add job " + "x" * 96, "renew first", "renew first -1", "steal job-a":
        queue.raftctl("submit", wrong, code=1)


def check_kills(queue, turn):
    """Two workers die in their jobs, and the leader with them. From then on only the heir submits commands."""
    jobs = [f"job-{turn}-{i}" for i in range(5)]
    victims = [queue.start_worker(f"victim-{turn}-{i}", SHORT_LEASE_MS) for i in range(2)]
    for job in jobs:
        assert queue.raftctl("submit", f"add {job} text") == "ok"
    until("the victims to have jobs", lambda: all(map(jobs_of, victims)))
    leader = queue.leader()
    heir = queue.start_worker(f"heir-{turn}", SHORT_LEASE_MS, stdin=subprocess.DEVNULL)
    for process in queue.members[leader], *victims:
        process.crash()
    for job in jobs:
        queue.raftctl("query", f"finished {job}")
    assert set(jobs_of(heir)) == {f"{job} text" for job in jobs}, heir.log()
    assert heir.poll() is None
    heir.crash()  # while it is idle and enlisted, so that it is assigned a job of the next turn
    queue.start_member(leader)


def check_outage(queue):
    """The renewals are spread out, so that the leader appends some just before it steps down."""
    for i in range(60):
        worker = queue.start_worker(f"worker-{i}", 10000)
        assert queue.raftctl("submit", f"add job-{i} text") == "ok"
        until("the worker to have its job", lambda: jobs_of(worker))
        time.sleep(10 / 3 / 60)
    queue.raftctl("submit", f"renew heir {LONG_LEASE_MS}")

    followers = sorted(set(queue.members) - {queue.leader()})
    for n in followers:
        queue.members[n].crash()
    time.sleep(15)
    queue.start_member(followers[0])
    queue.raftctl("submit", f"renew heir {LONG_LEASE_MS}")
    said = run(queue.raftctl_path, "query", "job heir", "--servers", member_list(), "--timeout", 6, "--json", code=1)
    assert '"not_yet"' in said, said


def main(jobs, worker, raftctl, scene=None):
    with Queue(jobs, worker, raftctl) as queue:
        for n in 1, 2, 3:
            queue.start_member(n)
        if scene == "outage":
            check_outage(queue)
            return
        check_that_a_job_wakes_one_worker(queue)
        for turn in range(2):
            check_kills(queue, turn)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (4, 5) else __doc__)
