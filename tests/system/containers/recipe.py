"""Follows docs/containers.md with runc. The commands come from that page, and `Pod.configure` follows its table.

`tests/run containers` starts this as root, in network, mount and PID namespaces of its own. The image is the host's
/usr with this build's programs."""

import json
import os
import re
import shutil
import sqlite3
import subprocess
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import PATIENCE, TOP, address, run, until
from sql_rig import EXTENSION, NOT_DONE, PRELOAD, RAFTCTL, TOOL, UNKNOWN, Case, http_get, rows

SIDECAR, ENVIRONMENT, READINESS = re.findall(r"```sh\n(.*?)\n```", (TOP / "docs/containers.md").read_text(), re.S)
USER = 1000

# It keeps one connection, and prints the id of each confirmed row, or the code of a failure.
APPLICATION = """
import os, sqlite3, time
db = sqlite3.connect("/data/app.db", timeout=30, isolation_level=None)
while True:
    row = os.urandom(8).hex()
    try:
        db.execute("BEGIN IMMEDIATE")
        db.execute("CREATE TABLE IF NOT EXISTS t(x)")
        db.execute("INSERT INTO t VALUES (?)", [row])
        db.commit()
        print("stored", row, flush=True)
    except sqlite3.Error as error:
        print("failed", error.sqlite_errorname, flush=True)
        db.rollback()
    time.sleep(0.05)
"""


def runc(*arguments, **options):
    return run("runc", "--root", "runc", *arguments, **options)


def bind(source, destination, access):
    return {"source": str(Path(source).resolve()), "destination": destination, "options": ["bind", access]}


class Pod:
    def __init__(self, case, number):
        self.case, self.number, self.name = case, number, "abc"[number - 1]
        self.volume = Path(f"{self.name}.volume")
        self.ids, self.processes = {}, {}
        self.make_volume()

    def make_volume(self):
        self.volume.mkdir()
        os.chown(self.volume, USER, USER)

    def connect(self, host):
        """Gives the pod a new network namespace, and its name a new address."""
        self.network, self.address = f"pod{host}", f"10.93.0.{host}"
        self.http = f"{self.address}:8080"
        run("ip", "netns", "add", self.network)
        run("ip", "link", "add", self.network, "master", "pods", "up", "type", "veth", "peer", "eth0", "netns",
            self.network)
        run("ip", "-n", self.network, "-batch", "-",
            input=f"link set lo up\nlink set eth0 up\naddress add {self.address}/24 dev eth0\n")
        others = re.sub(f".* {self.name}\n", "", Path("hosts").read_text())
        Path("hosts").write_text(f"{others}{self.address} {self.name}\n")

    def configure(self, part, arguments, environment):
        mounts = [{"destination": "/proc", "type": "proc", "source": "proc"},
                  {"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
                  bind("/usr", "/usr", "ro"), bind("hosts", "/etc/hosts", "ro"), bind(self.volume, "/data", "rw")]
        if part == "sidecar":
            mounts.append(bind("app.key", "/keys/app.key", "ro"))
        else:
            mounts.append({"destination": "/tmp", "type": "tmpfs", "source": "tmpfs", "options": ["mode=1777"]})
        environment = {"PATH": "/dgraft:/usr/bin", "LD_LIBRARY_PATH": "/dgraft", "id": self.number, **environment}
        return {"ociVersion": "1.0.2", "root": {"path": str(Path(part).resolve()), "readonly": True},
                "process": {"args": arguments, "cwd": "/", "user": {"uid": USER, "gid": USER}, "noNewPrivileges": True,
                            "env": [f"{name}={value}" for name, value in environment.items()], "capabilities": {},
                            "rlimits": [{"type": "RLIMIT_NOFILE", "soft": 1024, "hard": 4096}]},
                "mounts": mounts,
                "linux": {"namespaces": [{"type": "pid"}, {"type": "ipc"}, {"type": "mount"},
                                         {"type": "network", "path": f"/run/netns/{self.network}"}]}}

    def start(self, part, arguments, environment):
        bundle = Path(self.ids.setdefault(part, f"dgraft-{uuid.uuid4().hex}"))
        bundle.mkdir(exist_ok=True)
        (bundle / "config.json").write_text(json.dumps(self.configure(part, arguments, environment)))
        self.processes[part] = self.case.spawn("runc", "--root", "runc", "run", "--bundle", bundle, bundle,
                                               log=Path(f"{self.name}.{part}.log"), stdin=subprocess.DEVNULL)
        self.case.addCleanup(runc, "delete", "--force", bundle, code=None)
        return self.processes[part]

    def start_sidecar(self, command=SIDECAR):
        return self.start("sidecar", ["sh", "-c", command], {})

    def start_application(self):
        self.start("application", ["python3", "-c", APPLICATION], dict(pair.split("=") for pair in ENVIRONMENT.split()))

    def end(self, part, signal):
        runc("kill", self.ids[part], signal)
        return self.processes[part].wait(PATIENCE)

    def await_ready(self):
        until(f"{self.name} to be ready", lambda: runc("exec", self.ids["sidecar"], "sh", "-c", READINESS), 90,
              despite=AssertionError)
        until("its health", lambda: http_get(self.http, "health")[0] == 200)

    def await_commit(self):
        before = self.processes["application"].log().count("stored")
        until(f"commits at {self.name}", lambda: self.processes["application"].log().count("stored") > before + 1, 60)

    def query(self, statement):
        return runc("exec", self.ids["application"], "sqlite3", "-cmd", ".timeout 30000", "/data/app.db", statement)


class Containers(Case):
    def setUp(self):
        super().setUp()
        self.addCleanup(self.print_logs)
        run("mount", "-t", "tmpfs", "none", "/run")
        run("ip", "-batch", "-", input="link add pods up type bridge\naddress add 10.93.0.254/24 dev pods\n")
        self.addCleanup(run, "ip", "link", "delete", "pods")
        for folder in "dgraft", "etc":
            Path("image", folder).mkdir(parents=True)
        for name in "bin", "lib", "lib64":
            Path("image", name).symlink_to(f"usr/{name}")
        for file in TOOL, RAFTCTL, PRELOAD, f"{EXTENSION}.0":
            shutil.copy(file, "image/dgraft")
        Path("image/etc/nsswitch.conf").write_text("hosts: files\n")
        for part in "sidecar", "application":  # runc leaves its mount points in a root
            shutil.copytree("image", part, symlinks=True, copy_function=os.link)
        Path("hosts").touch()
        run(RAFTCTL, "key", "new", "app.key")
        os.chown("app.key", 0, USER)
        os.chmod("app.key", 0o440)
        self.pods = [Pod(self, number) for number in (1, 2, 3)]

    def print_logs(self):
        for path in sorted(Path().glob("*.log")):
            print(path, *re.findall(r"^(?!stored ).+", path.read_text(), re.M)[-30:], sep="\n    ")

    def start_pods(self):
        for pod in self.pods:
            pod.start_sidecar()
        for pod in self.pods:
            pod.await_ready()
            pod.start_application()
        self.await_commits(self.pods)

    def await_commits(self, pods):
        for pod in pods:
            pod.await_commit()

    def check_rows(self):
        said = "".join(path.read_text() for path in Path().glob("*.application.log"))
        self.assertLessEqual(set(re.findall(r"^failed (\w+)", said, re.M)), {NOT_DONE, UNKNOWN})
        for pod in self.pods:
            self.assertLessEqual(set(re.findall(r"^stored (\w{16})", said, re.M)),
                                 set(pod.query("SELECT x FROM t").split()))
            self.assertEqual(pod.query("PRAGMA integrity_check"), "ok\n")

    def test_each_part_is_killed_and_restarted(self):
        for pod in self.pods:
            pod.connect(pod.number)
        self.start_pods()
        for pod in self.pods:
            others = [other for other in self.pods if other != pod]
            pod.end("sidecar", "KILL")
            self.await_commits(others)
            pod.start_sidecar()
            pod.await_ready()
            pod.await_commit()

            pod.end("application", "KILL")
            pod.start_application()
            pod.await_commit()

            pod.end("application", "KILL")
            pod.end("sidecar", "KILL")
            run("ip", "link", "delete", pod.network)
            self.await_commits(others)
            pod.connect(10 + pod.number)
            pod.start_sidecar()
            pod.await_ready()
            pod.start_application()
            pod.await_commit()

            self.assertEqual(pod.end("sidecar", "TERM"), 0)
            with ThreadPoolExecutor() as pool:
                waiting = pool.submit(pod.query, "SELECT count(*) > 0 FROM t")
                time.sleep(2)
                pod.start_sidecar()
                self.assertEqual(waiting.result(), "1\n")
            pod.await_ready()
            pod.await_commit()
            self.assertIn("dgraft_healthy", http_get(pod.http, "metrics")[1])
        self.check_rows()

    def test_an_imported_database_survives_a_lost_volume(self):
        plain = sqlite3.connect("plain.db")
        plain.executescript("CREATE TABLE old AS SELECT 42")
        plain.close()
        for pod in self.pods:
            pod.connect(20 + pod.number)
            os.chown(shutil.copy("plain.db", pod.volume / "app.db"), USER, USER)
            self.assertEqual(pod.start_sidecar(re.sub(r"--http \S+", "", SIDECAR.replace("serve", "import"))).wait(), 0)
        self.start_pods()
        pod = self.pods[0]
        pod.end("application", "KILL")
        pod.end("sidecar", "KILL")
        shutil.rmtree(pod.volume)
        pod.make_volume()
        self.assertEqual(pod.start_sidecar().wait(PATIENCE), 1)
        pod.start_sidecar(f"{SIDECAR} --directory-lost")
        pod.await_ready()
        pod.start_application()
        pod.await_commit()
        self.assertEqual(pod.query("SELECT * FROM old"), "42\n")
        self.check_rows()


class Liveness(Case):
    def test_live_fails_after_half_a_minute_of_a_hang_and_recovers(self):
        self.alone().end()
        self.preload("hindered_writes")
        serve = self.spawn(TOOL, "serve", "m1", "--http", address(1), log=Path("serve.log"), env=self.environment)
        until("the start", lambda: "is ready" in serve.log())
        Path("hold").touch()
        self.worker().open(guest=1).send(f"db.execute('INSERT INTO t {rows(100, 4000)}').rowcount")
        until("the hang", Path("held").exists)
        time.sleep(20)
        self.assertEqual([http_get(address(1), path)[0] for path in ("live", "health")], [200, 503])
        until("/live to fail", lambda: http_get(address(1), "live")[0] == 503, 20)
        Path("hold").unlink()
        until("/live to recover", lambda: http_get(address(1), "live")[0] == 200)


if __name__ == "__main__":
    assert os.getpid() == 1, "this changes mounts and the network: use `tests/run containers`"
    run("ip", "link", "set", "lo", "up")
    unittest.main()
