"""Debian's programs, unchanged."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import shutil
import signal
import sys
import time
from pathlib import Path

from harness import HOST, address, run, until
from sql_rig import HERE, MEMBERS, PRELOAD, RAFTCTL, TOOL, Case

PRELOADED = os.environ | {"LD_PRELOAD": str(PRELOAD), "PYTHONDONTWRITEBYTECODE": "1"}


def request(n, name, method="GET", body=None):
    with contextlib.closing(http.client.HTTPConnection(HOST, 8000 + n, timeout=60)) as connection:
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request(method, f"/{name}", body, {"X-API-Key": "test"})
            return connection.getresponse().status


def add_zone(n, name):
    zone = {"name": f"{name}.test.", "kind": "Native", "nameservers": ["ns.test."]}
    return request(n, "api/v1/servers/localhost/zones", "POST", json.dumps(zone))


class Programs(Case):
    def start_site(self, n):
        site = self.spawn(sys.executable, "-m", "gunicorn", "--workers", 3, "--bind", address(n, 8000),
                          "--log-level", "error", "--pythonpath", HERE / "sites", *["--preload"] * (n % 2),
                          "django_site", env=PRELOADED | {"DATABASE": f"m{n}"}, process_group=0)
        self.addCleanup(lambda: site.returncode is None and os.killpg(site.pid, signal.SIGKILL))
        return site

    def test_django_answers_while_leaders_are_killed(self):
        members = self.cluster()
        manage = sys.executable, HERE / "sites/django_site.py"
        run(*manage, "migrate", "auth", env=PRELOADED | {"DATABASE": "m1"})
        for member in members:
            member.end()
        sites = {n: self.start_site(n) for n in (1, 2, 3)}
        names, answers = itertools.count(), {}

        def browse(n):
            longest, end = 0, time.monotonic() + 4
            while (begun := time.monotonic()) < end:
                name = str(next(names))
                answers[name] = request(n, name)
                longest = max(longest, time.monotonic() - begun)
            return longest
        for leader in sites:
            for n in sites:
                until("the site", lambda: request(n, next(names)) == 200)
            self.raftctl("transfer", leader)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                waits = pool.map(browse, [n for n in sites if n != leader] * 2)
                run(*manage, "migrate", env=PRELOADED | {"DATABASE": f"m{leader}"})
                self.assertEqual(request(leader, next(names)), 200)  # so it often has the write token
                os.killpg(sites[leader].pid, signal.SIGKILL)
                sites[leader].wait()
            print(f"leader {leader} killed: {len(answers)} requests so far, the longest {max(waits):.2f} s")
            sites[leader] = self.start_site(leader)
        self.assertEqual(set(answers.values()), {200})
        guests = [self.worker().open(f"m{n}", guest=1) for n in sites]
        self.assertLessEqual(set(answers), set(guests[0].sql("SELECT username FROM auth_user")))
        self.assert_equal_files(guests)

    def survives_killed_machines(self, command, write, confirmed, query):
        """Converts the plain database m1 as the manual says. A machine is `serve` and the program `command(n)`."""
        run(RAFTCTL, "key", "new", "key")
        for n in 1, 2, 3:
            if n > 1:
                shutil.copy("m1.plain", f"m{n}")
            run(TOOL, "import", f"m{n}", "--id", n, "--members", MEMBERS, "--key", "key")
        names, stored = map(str, itertools.count()), set()

        def start(n):
            serve = self.spawn(TOOL, "serve", f"m{n}", log=Path(f"log{n}"))
            until("the member", lambda: "is ready" in serve.log())
            path = str(Path(f"m{n}").resolve())
            return serve, self.spawn(*command(n), log=Path(f"log{n}"),
                                     env=PRELOADED | {"DATABASE": path, "DGRAFT_SQLITE_REQUIRE": path})

        def write_one(n):
            name = next(names)
            if write(n, name) == confirmed:
                stored.add(name)
            return name in stored

        def load(n):
            end = time.monotonic() + 5
            while time.monotonic() < end:
                if not write_one(n):
                    time.sleep(0.01)
        machines = {n: start(n) for n in (1, 2, 3)}
        for leader in machines:
            for n in machines:
                until("a write", lambda: write_one(n))
            self.raftctl("transfer", leader)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                loads = pool.map(load, machines)
                time.sleep(1)
                for process in machines[leader]:
                    process.kill()
                for process in machines[leader]:
                    process.wait()
                before = len(stored)
            list(loads)
            self.assertGreater(len(stored), before + 3)
            machines[leader] = start(leader)
        guests = [self.worker().open(f"m{n}", guest=1) for n in machines]
        self.assertLessEqual(stored, set(guests[0].sql(query)))
        self.assert_equal_files(guests)
        print(f"{len(stored)} confirmed writes")

    def test_django_survives_killed_machines(self):
        run(sys.executable, "-B", HERE / "sites/django_site.py", "migrate", env=os.environ | {"DATABASE": "m1"})
        self.survives_killed_machines(
            lambda n: (sys.executable, HERE / "sites/django_site.py", "runserver", "--noreload", address(n, 8000)),
            request, 200, "SELECT username FROM auth_user")

    def test_php_survives_killed_machines(self):
        run("sqlite3", "m1", "CREATE TABLE t(x)")
        self.survives_killed_machines(lambda n: ("php", "-S", address(n, 8000), HERE / "sites/php_site.php"),
                                      request, 200, "SELECT x FROM t")

    def test_powerdns_survives_killed_machines(self):
        run("sqlite3", "m1", ".read /usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql")

        def command(n):
            Path(f"run{n}").mkdir(exist_ok=True)
            return ("/usr/sbin/pdns_server", "--no-config", f"--socket-dir=run{n}", "--launch=gsqlite3",
                    f"--gsqlite3-database=m{n}", f"--local-address={address(n, 5300)}", "--security-poll-suffix=",
                    "--api", "--api-key=test", f"--webserver-address={HOST}", f"--webserver-port={8000 + n}",
                    "--webserver-allow-from=127.0.0.0/8")
        self.survives_killed_machines(command, add_zone, 201, "SELECT replace(name, '.test', '') FROM domains")

    def test_subversion(self):
        run("svnadmin", "create", "repository")
        run("svn", "--config-dir", "config", "checkout", Path("repository").resolve().as_uri(), "work")
        run(TOOL, "import", "work/.svn/wc.db", "--id", 1, "--election-timeout-ms", 50)
        Path("work/file").write_text("text")
        for words in ("add", "file"), ("commit", "-m", "first"), ("update",):
            run("svn", "--config-dir", "../config", *words, cwd="work", env=PRELOADED)
        self.assertIn("file", self.worker().open("work/.svn/wc.db").sql("SELECT local_relpath FROM nodes"))
