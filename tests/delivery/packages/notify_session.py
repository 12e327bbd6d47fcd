#!/usr/bin/env -S python3 -B
"""raftd tells a service manager when it serves clients, how it is and when it stops, and runs on if nobody listens.

    notify_session.py RAFTCTL RAFTD
"""

import os
import shutil
import socket
import subprocess
import sys

from harness import PATIENCE, Nodes, Process


def raftd(directory: str, name: str) -> Process:
    return Process(sys.argv[2], directory, env=os.environ | {"NOTIFY_SOCKET": name}, text=True, stdout=subprocess.PIPE,
                   stderr=subprocess.PIPE)


def stop(process: Process) -> str:
    process.terminate()
    log = process.communicate()[1]
    assert process.returncode == 0, log
    return log


def is_silent(manager: socket.socket) -> bool:
    manager.setblocking(False)
    try:
        print("unexpected:", manager.recv(100))
    except BlockingIOError:
        return True
    finally:
        manager.settimeout(PATIENCE)
    return False


def await_state(manager: socket.socket, beginning: bytes) -> None:
    while not (state := manager.recv(4096)).startswith(beginning):
        assert state.startswith(b"STATUS="), state


def reports_to(cluster: Nodes, name: str) -> None:
    room = cluster.directory
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("\0" + name[1:] if name[0] == "@" else name)
        with raftd(f"{room}/missing", name) as process:
            assert process.wait() == 1
        assert is_silent(manager), "a node that cannot start is not ready"
        with raftd(f"{room}/n1", name) as process:
            assert manager.recv(100) == b"READY=1"
            cluster.raftctl("put", "k", "v", "--servers", cluster.at[1], "--timeout", PATIENCE)
            await_state(manager, b"STATUS=node 1 is healthy")
            process.pause()  # or it could rename a file while that is copied
            shutil.move(f"{room}/n1", f"{room}/away")
            shutil.copytree(f"{room}/away", f"{room}/n1")
            shutil.rmtree(f"{room}/away")
            process.resume()
            await_state(manager, b"STATUS=node 1 is not healthy: ")
            assert "NOTIFY_SOCKET" not in stop(process)
            await_state(manager, b"STOPPING=1")


def main() -> None:
    with Nodes(*sys.argv[1:3]) as cluster:
        cluster.format(1)
        room = cluster.directory
        reports_to(cluster, f"{room}/socket")
        reports_to(cluster, f"@{room}")
        for name in f"{room}/socket", f"{room}/{'x' * 200}", "relative":
            with raftd(f"{room}/n1", name) as process:
                assert process.stdout is not None and "ready" in process.stdout.readline()
                assert "NOTIFY_SOCKET" in stop(process)


main()
