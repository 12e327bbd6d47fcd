"""What the tests with LMDB and LevelDB share: three members of store_member.h, each on a small disk of its own."""
import argparse
import json
import random
import re
import time
from pathlib import Path

from harness import DIALOGUE, Room, address, member_list, run, small_disk, until, use_own_mounts

MEMBERS = 1, 2, 3
DISK_MIB = 256


class StoreCluster(Room):
    def __init__(self, options, election_ms=0):
        super().__init__()
        self.options = options
        self.election_ms = election_ms
        self.processes = {}
        self.submitted = 0

    def __enter__(self):
        self.disks = {n: self.enter_context(small_disk(self.directory / f'disk-{n}', DISK_MIB)) for n in MEMBERS}
        self.start(*MEMBERS)
        return self

    def start(self, *members):
        for n in members:
            self.processes[n] = self.spawn(n, self.options.member, n, member_list(), self.disks[n], self.election_ms,
                                           *self.store_arguments(n), **DIALOGUE)

    def store_arguments(self, n):
        return []

    def supervise(self):
        """Handles members that have ended by themselves."""
        for n, process in self.processes.items():
            assert process.poll() is None, f'member {n} has ended'

    def ask(self, n, *words):
        return self.processes[n].ask(*words)

    def kill(self, *members):
        self.supervise()
        for n in members:
            self.processes[n].kill()
        for n in members:
            self.processes.pop(n).wait()

    def raftctl(self, *arguments, members=MEMBERS):
        return run(self.options.raftctl, *arguments, '--servers', ','.join(map(address, members)), code=None)

    def status(self, n):
        def answer():
            self.supervise()
            report = json.loads(self.raftctl('status', '--json', '--node', n, members=[n]))
            return next((server['status'] for server in report['servers'] if server['server'] == address(n)), None)

        return until(f'the status of member {n}', answer)

    def leader(self, among=MEMBERS):
        return until(f'one of {among} to lead', lambda: next((n for n in among if self.status(n)['leader'] == n), None))

    def write(self, n, count=20, size=5000):
        """Submits commands, and returns their numbers."""
        self.ask(n, 'write', self.submitted, count, size)
        self.submitted += count
        return set(range(self.submitted - count, self.submitted))

    def acknowledged(self):
        return {int(number) for n in MEMBERS for number in re.findall(r'^done (\d+)\n', self.log(n), re.M)}

    def await_done(self, numbers):
        until('the commands to be done', lambda: numbers <= self.acknowledged())

    def commit(self, n, count=20, size=5000):
        """Submits commands, and waits until they are done."""
        self.await_done(self.write(n, count, size))

    def read(self, n, kind='read'):
        return [int(number) for number in self.ask(n, kind).split()]

    def check(self, may_load=()):
        """Waits until all are healthy, and compares their states."""
        def same_states():
            states = [self.read(n) for n in MEMBERS]
            for n, state in zip(MEMBERS, states):
                assert len(state) == len(set(state)), f'member {n} has applied a command twice'
                assert acknowledged <= set(state), f'member {n} has lost the commands {acknowledged - set(state)}'
            return states if states[0] == states[1] == states[2] else None

        self.commit(1, 1)
        acknowledged = self.acknowledged()
        state = until('equal states', same_states)[0]
        until('health', lambda: all(self.status(n)['healthy'] for n in MEMBERS))
        for n in set(MEMBERS) - set(may_load):
            assert 'called clear' not in self.log(n), f'the database of member {n} was cleared or loaded'
        return state


def others(*members):
    return [n for n in MEMBERS if n not in members]


def kills(cluster, draw):
    cluster.check()  # a database that has no bookmark yet is cleared at the next start
    for victims in [draw.choice(MEMBERS)], MEMBERS:
        numbers = set().union(*(cluster.write(n, 100, 500) for n in MEMBERS))
        until('a first answer', lambda: numbers & cluster.acknowledged())
        cluster.kill(*victims)
        cluster.start(*victims)
    cluster.check()


def drop_log(cluster, last_of_third):
    """Members 1 and 2 commit and save until their leader has dropped an entry after `last_of_third()`."""
    def needs_snapshot():
        leader = cluster.leader([1, 2])
        if cluster.status(leader)['snapshots']['compacted'] > last_of_third():
            return True
        cluster.commit(1, 4000, 2000)
        for n in 1, 2:
            cluster.read(n)
            cluster.ask(n, 'save')
        cluster.raftctl('transfer', 3 - leader)  # a leader keeps the log for a member that is behind
        return False

    until('the log to be dropped', needs_snapshot)


def play(cluster, scenes):
    """Runs the scenes on a new cluster. Each is a function and its further arguments."""
    with cluster:
        for scene, *arguments in scenes:
            began = time.monotonic()
            scene(cluster, *arguments)
            print(scene.__name__, *(one for one in arguments if not isinstance(one, random.Random)),
                  f'{time.monotonic() - began:.1f} s', flush=True)


def prepare(description):
    """Moves the test into a mount namespace of its own, and returns its options."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument('member', type=lambda path: Path(path).resolve())
    parser.add_argument('raftctl')
    parser.add_argument('--rounds', type=int, default=0, help='so many times all scenes, instead of the quick ones')
    parser.add_argument('--seed', type=int, default=1, help='draws the order of the scenes, and who is killed')
    options = parser.parse_args()
    use_own_mounts()
    return options
