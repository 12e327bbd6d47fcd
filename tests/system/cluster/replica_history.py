#!/usr/bin/env -S python3 -B
"""Runs three members of a program with replica.h (history_member.c) while they are killed, closed and paused, and
checks what their callers were told (history_rules.py). A failure keeps the directories, logs and histories."""
import argparse
import glob
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import history_rules
import history_sqlite
from harness import DIALOGUE, PATIENCE, Room, address, drop_udp, member_list, until

MEMBERS = 1, 2, 3
BEHIND_RELAY = 7010  # the base port of members whose listed addresses the relay has


def others(member):
    return [other for other in MEMBERS if other != member]


class Cluster(Room):
    def __init__(self, options, directory):
        super().__init__(directory)
        self.options = options
        self.programs = dict.fromkeys(MEMBERS, options.old or options.member)
        self.processes, self.start_of, self.starts, self.relay = {}, {}, 0, None

    def start_relay(self):
        ways = [f'{member}={address(member)},{address(member, BEHIND_RELAY)}' for member in MEMBERS]
        self.relay = self.spawn('relay', self.options.relay, '--seed', self.options.seed, *ways, **DIALOGUE)
        assert self.relay.stdout.readline() == 'ready\n', 'the relay does not start'

    def set_way(self, rule):
        answer = self.relay.ask(rule)
        assert answer == 'ok', f'{rule}: {answer}'

    def listen_address(self, member):
        return address(member, BEHIND_RELAY) if self.relay else address(member)

    def start(self, *members):
        for member in members:
            self.start_of[member] = self.starts = self.starts + 1
            listen = self.listen_address(member)
            self.processes[member] = self.spawn(f'member-{member}', self.programs[member], member, self.starts,
                                                member_list(), listen, *(['key'] if self.options.key else []))

    def send(self, number, *members):
        for member in members:
            self.processes[member].send_signal(number)

    def stop(self, number, *members):
        self.send(number, *members)
        for member in members:
            self.await_end(member, -signal.SIGKILL if number == signal.SIGKILL else 0)

    def await_end(self, member, expected):
        code = self.processes[member].wait(2 * PATIENCE)
        del self.processes[member]
        assert code == expected, f'member {member} ended with {code}'

    def status(self, member):
        """Returns the leader that a member knows, and how many commands it got done since its start."""
        try:
            with open(f'status-{self.start_of[member]}') as file:
                leader, done = map(int, file.read().split())
            return leader, done
        except (FileNotFoundError, ValueError):
            return 0, 0

    def await_while_running(self, what, condition):
        """As `until`, but fails at once if a member ends."""
        def holds():
            if condition():
                return True
            for member, process in self.processes.items():
                assert process.poll() is None, f'member {member} ended with {process.returncode}'
        until(what, holds)

    def rest(self, members):
        """Lets only the other members begin calls."""
        for member in MEMBERS:
            path = pathlib.Path(f'rest-{member}')
            if member in members:
                path.touch()
            else:
                path.unlink(missing_ok=True)

    def progress(self, members=MEMBERS):
        """Waits until these members get commands done under one of them, and returns that leader."""
        goals = {member: self.status(member)[1] + 20 for member in members}
        leaders = set()

        def reached():
            statuses = {member: self.status(member) for member in members}
            # On a busy machine, a member may catch up more slowly than the others write.
            self.rest([member for member, (_, done) in statuses.items() if done > goals[member] + 100])
            leaders.clear()
            leaders.update(leader for leader, _ in statuses.values())
            return (len(leaders) == 1 and leaders <= set(members) and
                    all(done >= goals[member] for member, (_, done) in statuses.items()))
        self.await_while_running(f'members {members} to get commands done', reached)
        self.rest([])
        return leaders.pop()


def kill_leader(cluster, leader):
    cluster.stop(signal.SIGKILL, leader)
    cluster.progress(others(leader))
    cluster.start(leader)


def close_leader(cluster, leader):
    cluster.stop(signal.SIGTERM, leader)
    cluster.start(leader)


def pause_leader(cluster, leader):
    cluster.send(signal.SIGSTOP, leader)
    cluster.progress(others(leader))
    cluster.send(signal.SIGCONT, leader)


def disturb_followers(cluster, leader):
    paused, restarted = random.sample(others(leader), 2)
    cluster.send(signal.SIGSTOP, paused)
    cluster.stop(signal.SIGKILL, restarted)
    cluster.start(restarted)
    cluster.progress(others(paused))
    cluster.send(signal.SIGCONT, paused)


def kill_all(cluster, _):
    cluster.stop(signal.SIGKILL, *MEMBERS)
    cluster.start(*MEMBERS)


def isolate_leader(cluster, leader):
    """Commands still reach the leader, but nothing comes back: it appends entries that are later truncated."""
    cluster.set_way(f'{leader} * cut=1')
    cluster.progress(others(leader))
    cluster.set_way(f'{leader} * cut=0')


def strike(cluster):
    faults = [kill_leader, close_leader, pause_leader, disturb_followers, isolate_leader if cluster.relay else kill_all]
    for fault in random.sample(faults, len(faults)):
        leader = cluster.progress()
        print(f'{fault.__name__}; member {leader} leads', flush=True)
        fault(cluster, leader)


def make_leader(cluster, wanted):
    """Kills the leader while the third member lacks entries, so that only `wanted` can win the election."""
    for _ in range(20):
        leader = cluster.progress()
        if leader == wanted:
            return
        third, = set(MEMBERS) - {leader, wanted}
        cluster.set_way(f'{leader} {third} cut=1')
        cluster.progress([leader, wanted])
        kill_leader(cluster, leader)
        cluster.set_way(f'{leader} {third} cut=0')
    raise AssertionError(f'member {wanted} does not become the leader')


def fetch_refusals(cluster, member):
    """Returns a list with the member's counts of refused frames, which is empty if it does not answer."""
    command = [cluster.options.raftctl, 'status', '--json', '--servers', cluster.listen_address(member)]
    answer = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False).stdout
    statuses = [server.get('status') or {} for server in json.loads(answer or '{}').get('servers', [])]
    return [status['refused'] for status in statuses if status.get('node') == member]


def expect_no_refusals(cluster):
    for member in MEMBERS:
        refusals = until(f'the status of member {member}', lambda: fetch_refusals(cluster, member))
        assert not any(refusals), f'member {member} has refused frames: {refusals}'


def upgrade_member(cluster, member):
    print(f'member {member} is upgraded', flush=True)
    expect_no_refusals(cluster)
    cluster.stop(signal.SIGTERM, member)
    cluster.programs[member] = cluster.options.member
    cluster.start(member)
    cluster.progress()


def upgrade(cluster):
    """Upgrades the members. A new follower sees the leader change from old to new, and back."""
    leader = cluster.progress()
    first, second = random.sample(others(leader), 2)
    upgrade_member(cluster, first)
    pause_leader(cluster, cluster.progress())
    upgrade_member(cluster, second)
    for wanted in leader, first, leader:
        make_leader(cluster, wanted)
    upgrade_member(cluster, leader)


def run(cluster, options):
    if options.key:
        with open(os.open('key', os.O_WRONLY | os.O_CREAT, 0o600), 'w') as file:
            print('dgraft cluster key 1', os.urandom(32).hex(), file=file)
    if options.relay:
        cluster.start_relay()
    if options.sqlite:
        history_sqlite.prepare(cluster)
    cluster.start(*MEMBERS)
    cluster.progress()
    if options.relay:
        cluster.set_way('* * lose=3 repeat=5 reorder=10')
        for way in '0 *', '* 0':  # of clients
            cluster.set_way(f'{way} lose=3 reorder=10')
    end = time.monotonic() + options.seconds
    while True:
        if options.sqlite:
            history_sqlite.strike(cluster)
        elif options.old in cluster.programs.values():
            upgrade(cluster)
        else:
            strike(cluster)
        if time.monotonic() >= end:
            break
    cluster.progress()
    if options.old:
        expect_no_refusals(cluster)
    if options.sqlite:
        history_sqlite.await_equal_databases(cluster)
    cluster.stop(signal.SIGUSR1, 1)  # a member needs the others for its last command
    cluster.start(1)
    cluster.progress()
    cluster.stop(signal.SIGUSR1, 2)
    if options.relay:
        print('relay:', cluster.relay.ask('counts'))
    cluster.stop(signal.SIGKILL, 1, 3)


def check(options):
    history = history_rules.read(glob.glob('history-*'))
    print(', '.join(f'{count} {kind}' for kind, count in sorted(history.counts.items())))
    violations = history_rules.violations(history)
    violations += [f'the history has no call of the kind "{kind}"'
                   for kind in ('done', 'done by a retry', 'unknown', 'read') if history.counts[kind] == 0]
    if options.sqlite:
        violations += history_sqlite.violations(history)
    assert not violations, '\n'.join(violations[:10])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('member', type=os.path.abspath, help='history_member, built with this tree')
    parser.add_argument('--relay', type=os.path.abspath, help='dgraft_relay: lose, repeat and reorder datagrams')
    parser.add_argument('--key', action='store_true', help='give the members a key')
    parser.add_argument('--old', type=os.path.abspath, help='history_member of a release: upgrade it; needs --relay')
    parser.add_argument('--raftctl', type=os.path.abspath, help="this tree's, which --old needs")
    parser.add_argument('--sqlite', action='store_true', help='for members built with HISTORY_SQLITE: faults strike '
                        'inside their functions; with --old, one member stays old, and no relay is needed')
    parser.add_argument('--no-udp', action='store_true', help='for members built with HISTORY_CARRIER: drop all UDP, '
                        'in a network namespace of its own')
    parser.add_argument('--seconds', type=float, default=0, help='repeat the faults for this long (each strikes once)')
    parser.add_argument('--seed', type=int, default=1, help='decides the order of the faults (1)')
    options = parser.parse_args()
    if options.old and not (options.raftctl and (options.relay or options.sqlite)):
        parser.error('--old needs --raftctl, and --relay or --sqlite')
    if options.no_udp:
        drop_udp()
    history_rules.check_rules()
    random.seed(options.seed)
    work = tempfile.mkdtemp(prefix='dgraft-history-')
    os.chdir(work)
    try:
        with Cluster(options, work) as cluster:
            run(cluster, options)
            check(options)
    except (AssertionError, subprocess.SubprocessError) as failure:
        sys.exit(f'FAILED: {failure}\nthe files are kept in {work}')
    shutil.rmtree(work)


main()
