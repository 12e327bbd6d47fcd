"""What the comparisons with Debian's etcd share: three members on this machine, with their defaults."""

import json
import subprocess
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
BUILD = TOP / 'build/compare-archive'
SERVERS = [f'127.0.0.1:{port}' for port in (27811, 27812, 27813)]
PEERS = [f'http://127.0.0.1:{port}' for port in (27814, 27815, 27816)]
ETCDCTL = 'etcdctl', '--endpoints', ','.join(SERVERS), '--dial-timeout=20s', '--command-timeout=20s'


def prepare(given: Path | None, program: str, *sources: str) -> Path:
    """Installs etcd, builds a program in the current directory, and returns the prefix of dgraft."""
    script = '''source "$1/tools/packages.sh"
        ensure_packages install "${DGRAFT_BUILD_PACKAGES[@]}" etcd-server etcd-client
        if [ "$3" = "$2/prefix" ]; then
            cmake -S "$1" -B "$2" -DCMAKE_BUILD_TYPE=Release -DDGRAFT_SHARED=OFF -DCMAKE_INSTALL_LIBDIR=lib >/dev/null
            cmake --build "$2" -j "$(nproc)" >/dev/null
            cmake --install "$2" --prefix "$3" >/dev/null
        fi
        cc -O2 -D_GNU_SOURCE -I"$1" -o "${@:4}" \\
            $(PKG_CONFIG_PATH=$3/lib/pkgconfig pkg-config --cflags --static --libs libdgraft)'''
    prefix = given or BUILD / 'prefix'
    subprocess.run(['bash', '-ec', script, 'bash', TOP, BUILD, prefix, program, *(TOP / name for name in sources)],
                   check=True)
    return prefix


def member_command(directory: str, number: int) -> list[object]:
    client, peer = f'http://{SERVERS[number - 1]}', PEERS[number - 1]
    return ['etcd', '--name', number, '--data-dir', directory, '--listen-client-urls', client,
            '--advertise-client-urls', client, '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer,
            '--initial-cluster', ','.join(f'{n}={url}' for n, url in enumerate(PEERS, 1))]


def find_leader() -> int:
    """Returns its place in SERVERS."""
    subprocess.check_output([*ETCDCTL, 'put', 'ready', 'yes'])
    members = json.loads(subprocess.check_output([*ETCDCTL, 'endpoint', 'status', '-w', 'json']))
    statuses = [member['Status'] for member in members]
    return next(place for place, status in enumerate(statuses) if status['leader'] == status['header']['member_id'])
