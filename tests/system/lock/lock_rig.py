"""A cluster and holders for the tests of this folder. The environment's DGRAFT_BUILD is the build folder."""

import contextlib
import os
import unittest
from pathlib import Path

from harness import PATIENCE, Nodes, until

BUILD = Path(os.environ["DGRAFT_BUILD"]).resolve()
RAFTCTL = BUILD / "tools/raftctl/raftctl"
RAFTD = BUILD / "tools/raftd/raftd"


def descendants(pid):
    """Returns them with each parent before its children."""
    with contextlib.suppress(OSError):
        children = map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
        return [other for child in children for other in (child, *descendants(child))]
    return []


def runs(pid):
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] not in "ZX"
    return False


class LockCase(unittest.TestCase):
    def setUp(self):
        self.site = self.enterContext(Nodes(RAFTCTL, RAFTD))
        self.site.format(1)
        self.site.start(1, "--spares", 0)
        os.environ["DGRAFT_SERVERS"] = self.site.at[1]
        self.site.raftctl("list", "--timeout", PATIENCE)

    def file(self, name):
        return self.site.directory / name

    def lock(self, *words, **options):
        return self.site.raftctl("lock", "--lease", "1h", "--timeout", PATIENCE, *words, **options)

    def hold(self, name, script, *options, argument="sh"):
        """Returns a holder whose script has made the file `began`. A short lease may end before that."""
        self.file("began").unlink(missing_ok=True)
        while not self.file("began").exists():
            holder = self.site.spawn("holder", RAFTCTL, "lock", name, "--lease", "1h", *options, "--", "sh", "-c",
                                     script, argument)
            until("the job", lambda: self.file("began").exists() or holder.poll() == 75)
        return holder
