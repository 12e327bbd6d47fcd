"""Debian's programs, unchanged."""

import concurrent.futures
import contextlib
import http.client
import itertools
import os
import signal
import sys
import time
from pathlib import Path

from harness import HOST, address, run, until
from sql_rig import HERE, PRELOAD, TOOL, Case

PRELOADED = os.environ | {"LD_PRELOAD": str(PRELOAD), "PYTHONDONTWRITEBYTECODE": "1"}


def request(n, name):
    with contextlib.closing(http.client.HTTPConnection(HOST, 8000 + n, timeout=60)) as connection:
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", f"/{name}")
            return connection.getresponse().status


class Programs(Case):
    def start_site(self, n):
        site = self.spawn(sys.executable, "-m", "gunicorn", "--workers", 3, "--bind", address(n, 8000),
                          "--log-level", "error", "--pythonpath", HERE, *["--preload"] * (n % 2), "django_site",
                          env=PRELOADED | {"DATABASE": f"m{n}"}, process_group=0)
        self.addCleanup(lambda: site.returncode is None and os.killpg(site.pid, signal.SIGKILL))
        return site

    def test_django_answers_while_leaders_are_killed(self):
        members = self.cluster()
        manage = sys.executable, HERE / "django_site.py"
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

    def replicate(self, path):
        Path(path).rename("plain")
        run(TOOL, "import", "plain", path, "--election-timeout-ms", 50)

    def test_subversion(self):
        run("svnadmin", "create", "repository")
        run("svn", "--config-dir", "config", "checkout", Path("repository").resolve().as_uri(), "work")
        self.replicate("work/.svn/wc.db")
        Path("work/file").write_text("text")
        for words in ("add", "file"), ("commit", "-m", "first"), ("update",):
            run("svn", "--config-dir", "../config", *words, cwd="work", env=PRELOADED)
        self.assertIn("file", self.worker().open("work/.svn/wc.db").sql("SELECT local_relpath FROM nodes"))
