"""Firewalls, tunnels and balancers for a test that has a network of its own.

Member N is listed at 127.0.0.1:700N. Port 800N leads to it, and port 8000 to any member."""
import asyncio
import os
import pwd
import re
import sys

from harness import TOP, run, until, use_own_namespace

IDS = 1, 2, 3
BEHIND = "127.0.0.2"  # where proxies reach the members, whose own addresses the firewall may close
FORWARDED = "tcp://" + ",".join(f"127.0.0.1:800{n}" for n in IDS)
BALANCED = "tcp://127.0.0.1:8000"
ONLY_MEMBERS_UDP = "udp sport != 7001-7009 drop"  # so nothing can be relayed


def use_own_network():
    os.environ["PATH"] += ":/usr/sbin"
    use_own_namespace("net", "nft", "add", "table", "inet", "test")
    run("ip", "link", "set", "lo", "up")


def set_firewall(*rules):
    run("nft", "-f", "-", input="flush ruleset\ntable inet test { chain input { type filter hook input priority 0\n"
        + "\n".join(rules) + "\n}\n}\n")


def hide_members(*rules, verdict="drop"):
    set_firewall(*rules, f"ip daddr 127.0.0.1 tcp dport 7001-7009 {verdict}")


def await_port(port):
    until(f"port {port}", lambda: run("ss", "-Hltn", f"sport = {port}"))


def forward_by_socat(room):
    for n in IDS:
        room.spawn("socat", "socat", f"TCP-LISTEN:800{n},bind=127.0.0.1,fork,reuseaddr,nodelay",
                   f"TCP:{BEHIND}:700{n},nodelay")
        await_port(8000 + n)


def forward_by_ssh(room):
    """sshd believes that it runs as nobody, and so needs no directory or user of its own."""
    folder, user = room.directory, pwd.getpwnam("nobody")
    for key in "host", "user":
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key)
    (folder / "known").write_text("[127.0.0.1]:8022 " + (folder / "host.pub").read_text())
    (folder / "sshd.conf").write_text(f"ListenAddress 127.0.0.1:8022\nHostKey {folder}/host\nPidFile none\n"
                                      f"AuthorizedKeysFile {folder}/user.pub\nStrictModes no\n"
                                      "AuthenticationMethods publickey\n")
    room.spawn("sshd", "unshare", f"--map-user={user.pw_uid}", f"--map-group={user.pw_gid}",
               "/usr/sbin/sshd", "-D", "-e", "-f", folder / "sshd.conf")
    await_port(8022)
    ssh = room.spawn("ssh", "ssh", "-F", "none", "-N", "-p", 8022, "-i", "user", "-oUserKnownHostsFile=known",
                     "-oBatchMode=yes", "-oIdentityAgent=none", *(f"-L127.0.0.1:800{n}:{BEHIND}:700{n}" for n in IDS),
                     "nobody@127.0.0.1")
    until("ssh to listen or end", lambda: ssh.poll() is not None or run("ss", "-Hltn", "sport = 8003"))
    assert ssh.poll() is None, ssh.log()


def balance(room):
    """There are no health checks, so haproxy also chooses members that are dead or hang."""
    (room.directory / "haproxy.conf").write_text(
        "global\n maxconn 200\ndefaults\n mode tcp\n retries 0\n timeout connect 1s\n timeout client 1m\n"
        " timeout server 1m\nlisten members\n bind 127.0.0.1:8000\n balance roundrobin\n"
        + "".join(f" server n{n} {BEHIND}:700{n}\n" for n in IDS))
    room.spawn("haproxy", "haproxy", "-db", "-f", "haproxy.conf")
    await_port(8000)


def balance_as_in_manual(room, ids, policy, port=8000):
    """Member N serves /health at port 900N."""
    manual = (TOP / "docs/operations.md").read_text()
    settings = re.search(r"^listen dgraft\n.*?(?=    server )", manual, re.M | re.S)[0]
    (room.directory / f"{port}.conf").write_text(
        "global\n maxconn 1500\n" + settings.replace(":7001", f"127.0.0.1:{port}") + f" balance {policy}\n"
        + "".join(f" server n{n} {BEHIND}:700{n} port 900{n}\n" for n in ids))
    haproxy = room.spawn("haproxy", "haproxy", "-db", "-f", f"{port}.conf")
    await_port(port)
    return haproxy


def forward_slowly(room, n, round_trip, connecting=0):
    room.spawn("slow", sys.executable, "-B", __file__, n, round_trip, connecting)
    await_port(8000 + n)


async def serve_slowly(n, round_trip, connecting):
    async def copy(reader, writer):
        while data := await reader.read(65536):
            loop.call_later(round_trip / 2, writer.write, data)
        loop.call_later(round_trip / 2, writer.close)

    async def serve(reader, writer):
        await asyncio.sleep(connecting + round_trip)
        far_reader, far_writer = await asyncio.open_connection(BEHIND, 7000 + n)
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer), return_exceptions=True)

    loop = asyncio.get_running_loop()
    server = await asyncio.start_server(serve, "127.0.0.1", 8000 + n)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve_slowly(int(sys.argv[1]), float(sys.argv[2]), float(sys.argv[3])))
