#!/usr/bin/env python3
"""The HTTP answers of `raftctl serve` and `raftd --http` while a cluster fails. Arguments: RAFTCTL RAFTD."""

import json
import os
import re
import select
import socket
import subprocess
import time

from harness import PATIENCE, until
from web_cluster import RAFTCTL, Cluster, get, state


def connect(cluster, address):
    host, port = address.split(":")
    return cluster.enter_context(socket.create_connection((host, int(port))))


def check_requests(cluster, address):
    page = get(address, "/")
    assert page.status == 200 and "default-src 'none'" in page.getheader("Content-Security-Policy")
    for file in re.findall(r'"(page\.\w+)"', page.text):
        assert get(address, "/" + file).status == 200
    assert get(address, "/", "HEAD").status == 200
    assert get(address, "/../key").status == 404
    assert get(address, "/health", "POST").status == 405
    assert get(address, "/metrics", headers={"Host": "rebound.example"}).status == 403
    assert get(address, "/metrics", headers={"Host": "localhost:1"}).status == 200
    idle = [connect(cluster, address) for _ in range(200)]
    assert get(address, "/").status == 200, "idle connections lock others out"
    # The server accepts connections in order, so it has made room for all of them before that answer.
    assert len(select.select(idle, [], [], 0)[0]) >= 200 - 64, "more than 64 idle connections are kept"


def is_closed(connection):
    """Sends one more byte of a request that never ends."""
    try:
        connection.send(b"a")
    except OSError:
        return True
    return False


def nodes_with(address, family, value=r"\d+"):
    text = get(address, "/metrics").text
    assert text.count(f"# TYPE {family} ") <= 1
    return {int(n) for n in re.findall(rf'^{family}{{[^}}]*node="(\d+)"[^}}]*}} {value}$', text, re.M)}


def has_rate(cluster, address):
    """Writes again, because a poll that misses the leader has no rate."""
    cluster.ask("put", "a", "b")
    return any(point["rate"] for point in state(address)["history"])


def metric_of(address, series):
    found = re.search(rf"^{re.escape(series)} (\S+)$", get(address, "/metrics").text, re.M)
    return float(found[1]) if found else 0


def has_noticed_pause(cluster):
    """Stops node 3 for a moment. It times its timers because `raftctl serve` reads its metrics."""
    series = 'dgraft_timer_lateness_seconds_sum{node="3"}'
    before = metric_of(cluster.http[3], series)
    cluster.nodes[3].pause()
    time.sleep(0.15)
    cluster.nodes[3].resume()
    return metric_of(cluster.http[3], series) >= before + 0.1


def check_slowest(cluster, address):
    """The page measures during the same five seconds."""
    measured = json.loads(cluster.raftctl("status", "--slow", "--json", "--wait", "-s", cluster.at[1], "-k",
                                          "monitor"))["slow"]
    assert [member["node"] for member in measured["members"]] == [1, 2, 3] and measured["seconds"] >= 5, measured
    until("the page's slowest stage", lambda: state(address)["slow"]["stage"] != "unknown")
    until("node 3 to notice a pause", lambda: has_noticed_pause(cluster))
    if os.path.exists("/proc/self/schedstat"):
        for source in (address, cluster.http[3]):
            until("a wait for the processor",
                  lambda at=source: metric_of(at, 'dgraft_processor_wait_seconds_total{node="3"}') > 0)
    until("the put's bytes to count", lambda: metric_of(address, 'dgraft_applied_bytes_total{node="3"}') >= 2)


with Cluster() as cluster:
    cluster.begin()
    serve = cluster.address
    check_requests(cluster, serve)
    check_requests(cluster, cluster.http[1])
    slow = connect(cluster, serve)
    check_slowest(cluster, serve)
    slow.send(b"GET /")
    until("the metrics of all nodes", lambda: nodes_with(serve, "dgraft_term") == {1, 2, 3})
    until("node 2 to show only itself", lambda: nodes_with(cluster.http[2], "dgraft_term") == {2})
    # The status has hashes at round indexes, and 256 is round in two ways.
    (cluster.directory / "files").mkdir()
    for i in range(256):
        (cluster.directory / "files" / str(i)).write_text("x")
    cluster.ask("load", "files")
    until("the load to show", lambda: all((member.get("applied") or 0) > 256 for member in state(serve)["members"]))
    until("a rate to show", lambda: has_rate(cluster, serve))
    taken = subprocess.run([RAFTCTL, "serve", "--http", serve, "-s", cluster.at[1], "-t", "0.1"], capture_output=True,
                           text=True, timeout=PATIENCE)
    assert taken.returncode == 1 and "cannot listen" in taken.stderr, taken

    # The only server that serve was given dies. The cluster is not healthy, but each of the other members is.
    cluster.nodes[1].kill()
    until("node 1 to be down", lambda: nodes_with(serve, "dgraft_up", "0") == {1} and state(serve)["leader"] > 1)
    assert get(serve, "/health").status == 503
    until("node 1 to be named", lambda: re.search("node 1 .* start it", get(serve, "/health").text))
    until("only node 1 to be down", lambda: [each["down"] for each in state(serve)["members"]] == [True, False, False])
    until("node 2 to be healthy", lambda: get(cluster.http[2], "/health").status == 200)
    until("its page to agree", lambda: state(cluster.http[2]).get("healthy"))

    cluster.nodes[3].kill()
    until("node 2 to be unhealthy", lambda: get(cluster.http[2], "/health").status == 503)
    assert cluster.nodes[2].stop() == 0
    until("all nodes to be down", lambda: nodes_with(serve, "dgraft_up", "0") == {1, 2, 3})
    assert not nodes_with(serve, "dgraft_term")
    until("the slow client to be disconnected", lambda: is_closed(slow))
    assert cluster.serve.stop() == 0
