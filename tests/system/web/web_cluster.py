"""Three raftd with a key, each with --http, and `raftctl serve` with a monitor's key. Arguments: RAFTCTL RAFTD."""

import contextlib
import http.client
import json
import os
import re
import sys

from harness import PATIENCE, Nodes, until

RAFTCTL, RAFTD = (os.path.abspath(path) for path in sys.argv[1:3])


def get(address, path, method="GET", headers=None):
    """Returns the response, with its body in `text`."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
        connection.request(method, path, headers=headers or {})
        response = connection.getresponse()
        response.text = response.read().decode()
        return response


def state(address):
    response = get(address, "/state.json")
    return json.loads(response.text) if response.status == 200 else {}


def http_address(process):
    """Returns the address of a process's HTTP server, which must be on loopback."""
    return until(f"the URL of {process.args}", lambda: re.search(r"http://(127\.0\.0\.1:\d+)/", process.log()))[1]


class Cluster(Nodes):
    def __init__(self):
        super().__init__(RAFTCTL, RAFTD)

    def begin(self):
        self.raftctl("key", "new", "key")
        self.raftctl("key", "monitor", "key", "monitor")
        self.format()
        for n in self.at:
            self.start(n, "--key", "key", "--spares", "0", "--http", "0")
        self.http = {n: http_address(node) for n, node in self.nodes.items()}
        self.ask("put", "a", "b")
        self.serve = self.spawn("serve", RAFTCTL, "serve", "--http", ":0", "-s", self.at[1], "-k", "monitor")
        self.address = http_address(self.serve)
        until("a healthy cluster", lambda: get(self.address, "/health").status == 200)

    def ask(self, *arguments):
        self.raftctl(*arguments, "-s", self.at[1], "-k", "key", "-t", PATIENCE)
