"""CPython's test_sqlite3 passes on members. DGRAFT_CPYTHON is the folder Lib/test of this Python's sources."""

import os
import sys

from harness import run
from sql_rig import EXTENSION, HERE, Case

TESTS = os.path.abspath(os.environ["DGRAFT_CPYTHON"])


class CPython(Case):
    def test_sqlite3(self):
        print(run(sys.executable, "-B", HERE / "cpython_suite.py", EXTENSION, TESTS))
