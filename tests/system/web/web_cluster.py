"""Three raftd with a key, each with --http, and `raftctl serve` with a monitor's key. Arguments: RAFTCTL RAFTD."""

import contextlib
import http.client
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

RAFTCTL, RAFTD = (os.path.abspath(path) for path in sys.argv[1:3])
HOST = "127.%d.%d.%d" % tuple((os.getpid() + 0x10000).to_bytes(3, "big"))  # no other process has this address


def until(what, condition, seconds=120):
    """Returns the first true result of the condition."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < end, f"timed out waiting for {what}"
        time.sleep(0.05)
    return result


def get(address, path, method="GET", headers=None):
    """Returns the response, with its body in `text`."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        connection.request(method, path, headers=headers or {})
        response = connection.getresponse()
        response.text = response.read().decode()
        return response


def state(address):
    response = get(address, "/state.json")
    return json.loads(response.text) if response.status == 200 else {}


class Cluster(contextlib.ExitStack):
    def make_directory(self):
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.nodes, self.http = {}, {}

    def start(self, name):
        self.make_directory()
        self.raftctl("key", "new", "key")
        self.raftctl("key", "monitor", "key", "monitor")
        members = ",".join(f"{n}={HOST}:{7000 + n}" for n in (1, 2, 3))
        for n in (1, 2, 3):
            self.raftctl("format", f"n{n}", "--cluster", name, "--node", str(n), "--members", members)
            self.nodes[n] = self.spawn(f"n{n}", RAFTD, f"n{n}", "--key", "key", "--spares", "0", "--http", "0")
        for n in (1, 2, 3):
            self.http[n] = self.listens(f"n{n}")
        self.raftctl("put", "a", "b", "-s", f"{HOST}:7001", "-k", "key", "-t", "120")
        self.serve = self.spawn("serve", RAFTCTL, "serve", "--http", ":0", "-s", f"{HOST}:7001", "-k", "monitor")
        self.address = self.listens("serve")
        until("a healthy cluster", lambda: get(self.address, "/health").status == 200)

    def raftctl(self, *arguments):
        subprocess.run([RAFTCTL, *arguments], cwd=self.directory, check=True, stdout=subprocess.DEVNULL, timeout=240)

    def spawn(self, name, *command):
        log = self.directory / f"{name}.log"
        with log.open("w") as output:
            process = subprocess.Popen(command, cwd=self.directory, stdout=output, stderr=output)
        self.push(lambda failure, *_: failure and print(log.read_text()[-3000:]))
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def listens(self, name):
        """Returns the address of a process's HTTP server, which must be on loopback."""
        log = self.directory / f"{name}.log"
        return until(f"the URL of {name}", lambda: re.search(r"http://(127\.0\.0\.1:\d+)/", log.read_text()))[1]
