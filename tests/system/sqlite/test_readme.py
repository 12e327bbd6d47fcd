"""The README's three shells, started by the README's commands."""

import json
import os
import re
import signal
import subprocess
from pathlib import Path

from harness import HOST, TOP, Process, run, until
from sql_rig import EXTENSION, RAFTCTL, Case

SECTION = re.search(r"^## Replicate SQLite\n(.*?)^## ", (TOP / "README.md").read_text(), re.M | re.S)[1]
MAKE_KEY = re.search(r"`(\S*raftctl key new .*?)`", SECTION)[1]
START_SHELL = "\n".join(re.findall(r"^    (.*)", SECTION, re.M)).replace("127.0.0.1", HOST)


class Shell(Process):
    def ask(self, line):
        """Returns the shell's output and errors."""
        print(line, ".print END", sep="\n", file=self.stdin, flush=True)
        said = ""
        while (line := self.stdout.readline()) != "END\n":
            assert line, f"the shell has ended: {said}"
            said += line
        return said

    def status(self):
        said = self.ask("PRAGMA dgraft_status;")
        assert said.startswith("{"), f"the shell has no replicated database: {said}"
        return json.loads(said)

    def sql(self, statement):
        """A statement fails if the majority is slower than `wait_ms`. It is then repeated, so it must be idempotent."""
        def answer():
            said = self.ask(statement)
            return not re.search("disk I/O error|database is locked", said) and [said.splitlines()]
        return until(statement, answer)[0]


class Readme(Case):
    def setUp(self):
        super().setUp()
        Path(".local").mkdir()
        Path(".local/bin").symlink_to(RAFTCTL.parent)
        Path(".local/lib").symlink_to(EXTENSION.parent)
        self.environment["HOME"] = os.getcwd()
        self.require_keys()

    def start_shell(self, n):
        shell = self.spawn("bash", "-c", START_SHELL, kind=Shell, env=self.environment | {"n": str(n)}, text=True,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        print(".mode list\n.headers off", file=shell.stdin)  # whatever the user's .sqliterc says
        return shell

    def write_through_each(self, shells):
        for shell in shells.values():
            self.values.append(str(len(self.values)))
            self.assertEqual(shell.sql(f"REPLACE INTO t VALUES ({self.values[-1]});"), [])
        for shell in shells.values():
            self.assertEqual(shell.sql("SELECT x FROM t ORDER BY x;"), self.values)

    def test_a_shell_ends_if_its_open_fails(self):
        said = run("bash", "-c", START_SHELL, env=self.environment | {"n": "1"}, input=".print alive\n", code=1)
        self.assertIn("app.key", said)
        self.assertNotIn("alive", said)

    def test_three_shells_share_a_database_and_two_go_on_without_the_leader(self):
        run("bash", "-c", MAKE_KEY, env=self.environment)
        shells = {n: self.start_shell(n) for n in (1, 2, 3)}
        self.assertEqual([shell.status()["id"] for shell in shells.values()], [1, 2, 3])
        self.assertEqual(shells[1].sql("CREATE TABLE IF NOT EXISTS t(x PRIMARY KEY);"), [])
        self.values = []
        self.write_through_each(shells)

        leader = until("a leader", lambda: shells[1].status()["leader"])
        killed = shells.pop(leader)
        os.kill(killed.status()["pid"], signal.SIGKILL)
        killed.wait()
        self.write_through_each(shells)

        shells[leader] = self.start_shell(leader)
        self.assertEqual(shells[leader].status()["id"], leader)
        self.write_through_each(shells)
