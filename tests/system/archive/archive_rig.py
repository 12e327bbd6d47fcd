"""Clusters and archivers for the tests of this folder. The environment's DGRAFT_BUILD is the build folder."""

import json
import os
import re
import subprocess
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from harness import HOST, PATIENCE, Nodes, member_list, until

BUILD = Path(os.environ["DGRAFT_BUILD"]).resolve()
RAFTCTL = BUILD / "tools/raftctl/raftctl"
RAFTD = BUILD / "tools/raftd/raftd"
QUICK = "--every", "50ms"


class Site(Nodes):
    """A cluster, and an archiver that writes to `archive`."""

    def __init__(self):
        super().__init__(RAFTCTL, RAFTD)
        self.archive = self.directory / "archive"
        self.client = []
        self.archiver = None
        self.url = ""

    def found(self, count, *options):
        self.format(count)
        self.start_all(*options)

    def start_all(self, *options):
        self.client = ["--servers", ",".join(self.at.values())]
        for n in self.at:
            self.start(n, *options)
        self.ask("list")

    def ask(self, *words, **options):
        return self.raftctl(*words, *self.client, "--timeout", PATIENCE, **options)

    def put(self, key, value="value"):
        """Returns the entry's index."""
        return json.loads(self.ask("put", key, value, "--json"))["index"]

    def start_archiver(self, *options):
        self.archiver = self.spawn("archiver", RAFTCTL, "archive", self.archive, "--http", f"{HOST}:0", *self.client,
                                   *options)
        self.url = until("the archiver's port", lambda: re.search(r"ready on (\S+)", self.archiver.log()))[1]

    def get(self, page):
        """Returns the status and the body."""
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.url + page) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def metric(self, name):
        return float(re.search(rf"^dgraft_archive_{name} (.*)", self.get("metrics")[1], re.M)[1])

    def await_entry(self, index):
        until(f"entry {index} in the archive", lambda: self.metric("index") >= index)
        return index

    def await_health(self):
        until("a healthy archive", lambda: self.get("health")[0] == 200)

    @staticmethod
    def is_later_than(archive):
        """Returns whether a new folder would get a later name than all of that archive."""
        return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()) > max(archive.glob("2*")).name[:16]

    def folders(self):
        return sorted(self.archive.glob("2*"))

    def inspect(self, path):
        """Returns the objects of each type."""
        found = {}
        for line in self.raftctl("inspect", "--json", path, code=None).splitlines():
            row = json.loads(line)
            found.setdefault(row["type"], []).append(row)
        return found

    def keys(self, path, *options):
        done = subprocess.run([RAFTCTL, "list", "--json", "--files", path, *map(str, options)], cwd=self.directory,
                              capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return {row["key"]: row["value"] for row in map(json.loads, done.stdout.splitlines())}

    def restore(self, name, source, *options, **how):
        return self.raftctl("restore", name, "--from", source, "--cluster", "again", "--node", 1, "--members",
                            member_list(1), *options, **how)


class ArchiveCase(unittest.TestCase):
    def setUp(self):
        self.site = self.enterContext(Site())

    def archive_puts(self, count):
        """Returns the indexes of puts that are each in a piece of their own."""
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_entry(1)
        indexes = [site.await_entry(site.put(f"key{i}")) for i in range(count)]
        self.assertEqual(site.archiver.stop(), 0)
        return indexes
