#!/usr/bin/env -S python3 -B
"""Debian's PostgreSQL runs under `raftctl lock`, twice. The first primary commits in a long procedure when a fault hits
it. None of its commits may follow the second primary's first one."""

import os
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from harness import PATIENCE, Process, run, until, use_own_namespace
from lock_rig import RAFTCTL, LockCase, descendants

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin"))
USER = ["setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups"]
GROUP = 7001  # of the first holder, by which its datagrams are dropped
SCHEMA = """create table commits (at timestamptz);
    create procedure work() language plpgsql as $$ begin loop
        insert into commits values (clock_timestamp()); commit;
        perform count(*) from generate_series(1, 20000);
    end loop; end $$"""


class Postgres(LockCase):
    def server(self, name):
        return [*USER, PROGRAMS / "postgres", "-D", self.file(name), "-k", self.file(name), "-c", "listen_addresses="]

    def psql(self, name, statement):
        return [*USER, PROGRAMS / "psql", "-XAt", "-h", self.file(name), "postgres", "-c", statement]

    def ask(self, name, statement):
        return until(f"an answer of {name}", lambda: run(*self.psql(name, statement), cwd="/").strip(),
                     despite=AssertionError)

    def fail_over(self, fault, code, *options):
        site = self.site
        site.directory.chmod(0o777)
        for name in "old", "new":
            run(*USER, PROGRAMS / "initdb", "--no-sync", "--locale", "C", self.file(name), cwd="/")

        lock = RAFTCTL, "lock", "primary", "--lease", 6, *options
        holder = site.spawn("old", "setpriv", "--regid", GROUP, "--clear-groups", "--pdeathsig", "KILL", *lock, "--",
                            *self.server("old"))
        self.ask("old", SCHEMA)
        site.enter_context(Process(*self.psql("old", "call work()"), cwd="/", stderr=subprocess.DEVNULL))
        until("commits", lambda: int(self.ask("old", "select count(*) from commits")) > 10)
        site.spawn("new", *lock, "--", *self.server("new"))

        fault(holder)
        first = float(self.ask("new", "create table commits as select now() as at; select extract(epoch from at) "
                                      "from commits").split()[-1])
        self.ask("new", "select 1 from pg_sleep(1)")
        holder.resume()
        self.assertEqual(holder.wait(PATIENCE), code)

        # A surviving worker would keep the server from starting again.
        again = site.spawn("again", *self.server("old"))
        last = float(self.ask("old", "select extract(epoch from max(at)) from commits"))
        again.stop()
        print(f"{self.id()}: the last commit came {first - last:.2f} s before the new primary's first")
        self.assertLess(last, first)

    def cut_off(self, holder):
        rule = f"type filter hook output priority 0; meta skgid {GROUP} drop;"
        run("nft", f"table inet cut {{ chain out {{ {rule} }}; }}")
        self.addCleanup(run, "nft", "delete table inet cut")

    def test_a_partition(self):
        self.fail_over(self.cut_off, 75)

    def test_a_partition_with_grace(self):
        self.fail_over(self.cut_off, 75, "--grace", 2)
        self.assertIn("received smart shutdown request", self.site.log("old"))

    def test_a_killed_postmaster(self):
        self.fail_over(lambda holder: os.kill(descendants(holder.pid)[1], signal.SIGKILL), 137)

    def test_a_killed_raftctl(self):
        self.fail_over(lambda holder: holder.kill(), -signal.SIGKILL)

    def test_a_suspended_raftctl(self):
        self.fail_over(lambda holder: holder.pause(), 75)


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("this needs root, to run processes as other users")
        sys.exit(77)
    use_own_namespace("net", "ip", "link", "set", "lo", "up")
    run("ip", "link", "set", "lo", "up")
    unittest.main()
