#!/usr/bin/env python3
"""Stages faults on real processes, and checks that /health, /live, `raftctl status`, the log, the metrics and the
alerts agree on each. Prints them as a table. Arguments: RAFTCTL RAFTD FAULTY_HOST_LIBRARY [--live] [FAULT...].

The alerts come from promtool, and with --live also from a real Prometheus."""

import concurrent.futures
import os
import pty
import re
import shutil
import subprocess
import sys
import time

from fired_alerts import fired, scrape, scrape_all, scrape_settled
from harness import PATIENCE, Nodes, address, until
from live_alerts import Prometheus
from web_cluster import RAFTCTL, RAFTD, get, state

STEADY = "60s"  # a timeout that no pause reaches
LIVE = "--live" in sys.argv


def is_graded_right(alerts, writes):
    """An outage is critical whichever way it is scraped. Without one, only the loss of the last spare voter is."""
    critical = {(name, job) for name, _, job, severity in alerts if severity == "critical"}
    if writes == "work":
        return {name for name, _ in critical} <= {"NoFailureSurvivable"}
    return critical >= {("WritesStopped", "nodes"), ("WritesStopped", "serve")}


class Stage(Nodes):
    """Three nodes, of which node 1 leads, and a monitor."""

    def begin(self, port, election_timeout=STEADY, write_stall=STEADY):
        self.election_timeout, self.write_stall = election_timeout, write_stall
        self.format(base=port)
        self.http = {**self.at, "serve": address(0, port)}
        for n in self.at:
            self.start_node(n, "1200" if n == 3 else None)  # to be elected soon, and hand over
        self.make_node_1_lead()
        self.nodes[3].stop()
        self.start_node(3)
        self.make_node_1_lead()
        self.serve = self.spawn("serve", RAFTCTL, "serve", "--http", self.http["serve"], "-s", self.at[1])
        until("the monitor", lambda: "ready" in self.log("serve"))
        self.await_health()
        if LIVE:
            self.prometheus = Prometheus(self, address(9, port), self.http)
            until("Prometheus", lambda: len(self.prometheus.query("instance:dgraft_node:known")) == 4)

    def make_node_1_lead(self):
        until("node 1 to lead", lambda: self.run("transfer", "1").returncode == 0)

    def start_node(self, n, election_timeout=None):
        self.start(n, "--spares", "0", "--http", self.at[n], "--store-mib", "8", "--heartbeat", "200",
                   "--election-timeout", election_timeout or self.election_timeout, "--write-stall", self.write_stall,
                   env=os.environ | {"LD_PRELOAD": os.path.abspath(sys.argv[3]), "FAULTS": f"n{n}"})

    def await_health(self):
        assert self.run("status", "--wait").returncode == 0
        until("the monitor to agree", lambda: get(self.http["serve"], "/health").status == 200)

    def command(self, *arguments, seconds="60"):
        return [RAFTCTL, *arguments, "-s", ",".join(self.at.values()), "-t", seconds]

    def run(self, *arguments, stdout=subprocess.PIPE, **options):
        return subprocess.run(self.command(*arguments, **options), cwd=self.directory, stdout=stdout,
                              stderr=subprocess.PIPE, text=True, timeout=PATIENCE)

    def await_cause(self, cause):
        """`status` waits for members that are down, so it is asked briefly and often."""
        until(f"the status to say {cause}",
              lambda: f'"cause": "{cause}"' in self.run("status", "--json", seconds="1").stdout)

    def spoil(self, fault, *nodes):
        for n in nodes:
            (self.directory / f"n{n}.{fault}").touch()
        self.spawn("put", *self.command("put", "a", "b"))

    def alerts(self, scrapes=(), between=lambda: None, cluster="demo", sample=scrape_settled):
        first = sample(self.http)
        between()
        self.fired = fired([*scrapes, first, sample(self.http)], self.directory / "rules.yml")
        assert all(named == cluster for _, named, *_ in self.fired), self.fired
        return {name for name, *_ in self.fired}

    def await_answers(self, n, health, live):
        until(f"/health and /live to answer {health} and {live}",
              lambda: (get(self.at[n], "/health").status, get(self.at[n], "/live").status) == (health, live))

    def expect(self, n, cause, words, *, status, alerts, writes="work", live=200):
        """Checks that everything names node n's cause, and returns the table's row."""
        until(f"/health to say {words}", lambda: words in get(self.at[n], "/health").text)
        until(f"the log to say {words}", lambda: words in self.nodes[n].log())
        assert writes != "work" or self.run("put", "a", "c").returncode == 0  # any handover is over after this
        until(f"the page to say {writes}", lambda: state(self.http["serve"]).get("writes") == writes)
        self.await_cause(status)
        until(f"the metrics to say {cause}",
              lambda: re.findall(r'cause="(\w+)"} 1', get(self.at[n], "/metrics").text) == [cause])
        self.await_answers(n, 503, live)
        until("its own status", lambda: self.run("status", "--node", str(n), seconds="1").returncode == 1)
        sample = scrape_all if writes == "work" else scrape
        found = until(f"the alerts {alerts}", lambda: (found := self.alerts(sample=sample)) >= alerts and found)
        assert is_graded_right(self.fired, writes), self.fired
        if LIVE:
            until(f"Prometheus to fire {alerts}", lambda: is_graded_right(live := self.prometheus.firing(), writes) and
                  {name for name, *_ in live} >= alerts)
        return f"{n}: 503", live, status, words, cause, found


def disks_of_both_followers_hang(stage):
    stage.spoil("hang", 2, 3)
    row = stage.expect(1, "nothing_committed", "committed nothing", status="nothing_committed", writes="stopped",
                       alerts={"NoCommits", "DiskHangs", "WritesStopped"})
    assert 'dgraft_survivable_failures{node="1"} -1' in get(stage.at[1], "/metrics").text
    assert re.search(r'dgraft_calls_under_way{node="1"} [1-9]', get(stage.at[1], "/metrics").text)
    until("the page to name both disks",
          lambda: [member.get("fault") for member in state(stage.http["serve"])["members"]][1:] == ["disk_hangs"] * 2)
    terminal, other_end = pty.openpty()
    stage.run("status", stdout=other_end)
    os.write(other_end, b"$")
    printed = ""
    while not printed.endswith("$"):
        printed += os.read(terminal, 4096).decode()
    verdict = printed[printed.index("not healthy"):]
    assert max(map(len, verdict.splitlines())) <= 80 and verdict.count("path") == 1 and "stop" not in verdict, verdict
    return row


def disk_of_the_leader_hangs(stage):
    stage.spoil("hang", 1)
    until("the monitor to see a successor", lambda: state(stage.http["serve"]).get("leader") in (2, 3))
    return stage.expect(1, "disk_hangs", "disk hangs", status="disk_slow", alerts={"DiskHangs", "NoFailureSurvivable"})


def follower_is_not_heard(stage):
    stage.spoil("mute", 3)
    return stage.expect(3, "unheard", "does not hear this", status="leader_cannot_hear",
                        alerts={"Unhealthy", "ClusterUnhealthy", "NoFailureSurvivable"})


def follower_is_cut_off(stage):
    stage.spoil("mute", 3)
    stage.spoil("deaf", 3)
    return stage.expect(3, "no_leader", "no member leads", status="follows_nobody",
                        alerts={"Unhealthy", "MemberSilent", "NoFailureSurvivable"})


def sync_fails(stage):
    stage.spoil("fail", 3)
    return stage.expect(3, "takes_no_part", "Input/output", status="takes_no_part", live=503,
                        alerts={"Fault", "NoFailureSurvivable"})


def files_are_lost(stage):
    shutil.rmtree(stage.directory / "n3")
    row = stage.expect(3, "takes_no_part", "deleted", status="replaceable", alerts={"Fault"})
    assert "keep it running" not in stage.run("status").stdout
    return row


def member_is_removed(stage):
    assert stage.run("member", "remove", "3").returncode == 0
    return stage.expect(3, "removed", "was removed", status="no_member", alerts={"Unhealthy"})


def majority_is_down(stage):
    stage.nodes[2].kill()
    stage.nodes[3].kill()
    return stage.expect(1, "no_leader", "no member leads", status="few_answer", writes="stopped",
                        alerts={"NoLeader", "WritesStopped", "MemberDown"})


def sound_row(stage, alerts, status="-", metric="-"):
    stage.await_answers(1, 200, 200)
    return "1: 200", 200, status, "-", metric, alerts


def store_is_full(stage):
    (stage.directory / "value").write_bytes(bytes(500000))
    keys = next(n for n in range(30) if stage.run("put", f"key{n}", "@value").returncode != 0)
    until("the page to say so", lambda: state(stage.http["serve"]).get("writes") == "store_full")
    until("the count of keys", lambda: f'dgraft_store_keys{{node="1"}} {keys}\n' in get(stage.at[1], "/metrics").text)
    stage.await_cause("store_full")
    alerts = stage.alerts(between=lambda: stage.run("put", "more", "@value"))
    assert alerts == {"StoreNearlyFull", "StoreFull", "ClusterUnhealthy"}, alerts
    return sound_row(stage, alerts, "store_full", "store_bytes")


def monitor_has_a_wrong_key(stage):
    stage.serve.crash()
    stage.raftctl("key", "new", "key")
    stage.spawn("blind", RAFTCTL, "serve", "--http", stage.http["serve"], "-s", stage.at[1], "-k", "key")
    until("the monitor", lambda: "ready" in stage.log("blind"))
    assert get(stage.http["serve"], "/live").status == 200
    alerts = stage.alerts(cluster=stage.at[1])
    assert alerts == {"ClusterUnreachable"}, alerts
    return sound_row(stage, alerts, metric="cluster_reachable")


def rolling_restart(stage):
    scrapes = [scrape_all(stage.http)]
    for n in stage.at:
        assert stage.run("transfer", str(n % 3 + 1)).returncode == 0  # a leader would stay for a third of STEADY
        stage.nodes[n].stop()
        until("the monitor to miss it", lambda: get(stage.http["serve"], "/health").status == 503)
        scrapes.append(scrape(stage.http))
        (stage.directory / f"n{n}.hang").touch()  # so that its start lasts
        stage.start_node(n)
        until("its server", lambda: "serves HTTP" in stage.nodes[n].log())
        live, health = get(stage.at[n], "/live"), get(stage.at[n], "/health")
        assert (live.status, health.status) == (200, 503) and "loading" in health.text, (live.text, health.text)
        (stage.directory / f"n{n}.hang").unlink()
        stage.await_health()
        scrapes.append(scrape_all(stage.http))
    assert not (alerts := stage.alerts(scrapes)), alerts
    return sound_row(stage, alerts)


def backup_under_full_load(stage):
    (stage.directory / "files").mkdir()
    for n in range(3000):
        (stage.directory / f"files/{n}").write_text("value")
    stage.spawn("load", "sh", "-c", 'while [ -d files ] && "$0" "$@"; do :; done', *stage.command("load", "files"))
    until("the load", lambda: 'dgraft_store_keys{node="1"} 3000' in get(stage.at[1], "/metrics").text)

    def back_up():
        assert stage.run("backup", "backup").returncode == 0
        time.sleep(2)
    assert not (alerts := stage.alerts(between=back_up)), alerts
    return sound_row(stage, alerts)


FAULTS = [rolling_restart, disks_of_both_followers_hang, disk_of_the_leader_hangs, follower_is_not_heard,
          follower_is_cut_off, sync_fails, files_are_lost, member_is_removed, majority_is_down, store_is_full,
          monitor_has_a_wrong_key, backup_under_full_load]

# These faults show only after a timeout, or after a multiple of it. 3 and 4 s still outlast a pause.
TIMEOUTS = {disks_of_both_followers_hang: {"election_timeout": "4s", "write_stall": "3s"},
            disk_of_the_leader_hangs: {"write_stall": "3s"},
            follower_is_not_heard: {"election_timeout": "3s"},
            follower_is_cut_off: {"election_timeout": "3s"},
            member_is_removed: {"election_timeout": "3s"},
            majority_is_down: {"election_timeout": "1200"}}


def try_fault(fault):
    with Stage(RAFTCTL, RAFTD) as stage:
        stage.begin(7000 + 10 * FAULTS.index(fault), **TIMEOUTS.get(fault, {}))
        *cells, alerts = fault(stage)
    return [fault.__name__.replace("_", " "), *map(str, cells), ", ".join(sorted(alerts)) or "none"]


if __name__ == "__main__":
    assert os.path.exists(sys.argv[3]), "the library is missing, and the loader would only warn of that"
    print("| fault | /health | /live | status | log | metric | alerts |\n" + "|---" * 7 + "|")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for row in pool.map(try_fault, [fault for fault in FAULTS if fault.__name__ in sys.argv] or FAULTS):
            print("|", " | ".join(row), "|")
