#!/usr/bin/env python3
"""Prometheus scrapes a cluster, and headless Chromium opens its page. Arguments: RAFTCTL RAFTD."""

import html
import http.server
import json
import os
import re
import subprocess
import threading
import urllib.parse

from harness import HOST, until
from web_cluster import Cluster, get, state

MARKUP = "<img/src=x>&amp;"
PROMETHEUS = f"{HOST}:9090"


def query(expression):
    try:
        response = get(PROMETHEUS, "/api/v1/query?query=" + urllib.parse.quote(expression))
    except OSError:
        return []
    return json.loads(response.text)["data"]["result"] if response.status == 200 else []


class AddsMarkup(http.server.BaseHTTPRequestHandler):
    """A proxy that puts markup into the name, addresses and messages, which `raftctl format` would refuse."""

    def do_GET(self):
        response = get(cluster.address, self.path)
        self.send_response_only(response.status)
        for name in ("Content-Type", "Content-Security-Policy"):
            self.send_header(name, response.getheader(name))
        self.end_headers()
        self.wfile.write(response.text.replace("demo", MARKUP).replace(HOST, MARKUP).encode())


def open_page(cluster):
    """Returns the document after its script has run."""
    proxy = cluster.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), AddsMarkup))
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    cluster.callback(proxy.shutdown)
    return subprocess.run(
        ["chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", f"--user-data-dir={cluster.directory}/chromium",
         *(["--no-sandbox"] if os.geteuid() == 0 else []),
         "--virtual-time-budget=900", "--dump-dom", f"http://127.0.0.1:{proxy.server_port}/"],
        capture_output=True, text=True, check=True, timeout=300).stdout


def has_latency(cluster):
    cluster.ask("put", "a", "b")
    return any(point["p50"] and point["rate"] for point in state(cluster.address)["history"])


def shows_the_loss(cluster):
    """The page shows one moment, at which another node may be slow to answer, or an election under way."""
    page = open_page(cluster)
    assert "<img" not in page, page
    texts = ">Not healthy<", ">Leader<", ">No answer<", "Start it", "Writes work"
    return all(text in page for text in texts) and page


with Cluster() as cluster:
    cluster.begin()
    targets = {"serve": cluster.address, "raftd": cluster.http[1]}
    (cluster.directory / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s"},
        "scrape_configs": [{"job_name": job, "static_configs": [{"targets": [targets[job]]}]} for job in targets]}))
    cluster.spawn("prometheus", "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                  f"--web.listen-address={PROMETHEUS}")
    for address in targets.values():
        subprocess.run(["promtool", "check", "metrics"], input=get(address, "/metrics").text, text=True, check=True)

    until("a measured commit", lambda: has_latency(cluster))
    cluster.nodes[3].kill()
    until("a leader that misses node 3", lambda: re.search("node 3 .* start it", get(cluster.address, "/health").text))
    page = until("the page to show that", lambda: shows_the_loss(cluster), 300)
    assert page.count(html.escape(MARKUP)) >= 6, page
    assert re.findall(r"<h2>Node (\d)", page) == ["1", "2", "3"], page
    assert len(re.findall(r'<path [^>]*d="M', page)) == 4, page

    until("both targets to be scraped", lambda: len(query("up == 1")) == 2)
    until("the terms of two nodes", lambda: len(query('dgraft_term{job="serve"}')) == 2)
    until("node 3 to be down", lambda: [row["metric"]["node"] for row in query("dgraft_up == 0")] == ["3"])
