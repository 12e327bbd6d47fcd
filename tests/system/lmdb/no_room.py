#!/usr/bin/env -S python3 -B
"""Three members keep their states in LMDB, while they are killed, their maps fill up, and their disks do.

Each member has a small disk of its own, which its database and its log share. After each scene, all members must have
the same commands: each acknowledged one once, and no other one twice."""
import itertools
import json
import random
import re
import time
from pathlib import Path

from harness import fill_disk, until
from store_cluster import MEMBERS, StoreCluster, drop_log, kills, others, play, prepare

MAP_KIB = 2**20
QUIET_SECONDS = 0.5
FRAMES_A_SECOND_MAX = 2000  # heartbeats are about 80; a slow machine sends fewer
PATIENT_ELECTION_MS = 10000  # after a pause of the others for that long, a member without room stores again


class Cluster(StoreCluster):
    def __init__(self, options, election_ms=0):
        super().__init__(options, election_ms)
        self.map_kib = dict.fromkeys(MEMBERS, MAP_KIB)

    def store_arguments(self, n):
        return [self.map_kib[n]]

    def take_room(self, n, kind):
        if kind == 'disk':
            fill_disk(self.disks[n])
        else:
            self.map_kib[n] = 1
            self.processes[n].ask('map', 1)

    def give_room(self, n):
        (self.disks[n] / 'filler').unlink(missing_ok=True)
        self.map_kib[n] = MAP_KIB
        self.processes[n].ask('map', MAP_KIB)

    def overflow(self, members, kind):
        """Takes all room from these members, and submits commands there until they stall. Returns their numbers.

        One round may not do: LMDB reuses pages, and a node that prepares a segment in vain gives its space back."""
        def stalls(n):
            self.take_room(n, kind)
            status = self.status(n)
            if status['health']['cause'] == 'state_not_stored':
                assert re.search('MDB_MAP_FULL|No space|Input/output', status['unhealthy_why']), status
                assert 'called roll_back' in self.processes[n].log()
                return True
            if numbers[n] <= self.acknowledged():
                numbers[n] |= self.write(n, 2, 200000)
            return False

        numbers = {n: set() for n in members}
        for n in members:
            self.take_room(n, kind)
        until(f'{members} to lack room', lambda: all([stalls(n) for n in members]))
        return set().union(*numbers.values())


def cpu_seconds(process):
    return sum(int(path.read_text().split()[0]) for path in Path(f'/proc/{process.pid}/task').glob('*/schedstat')) / 1e9


def check_rest(cluster, full, kind):
    """The member stores nothing while the others commit, and the leader does not send it the same entries in a loop."""
    def stores_nothing():
        cluster.overflow([full], kind)
        last = cluster.status(full)['last']
        cluster.await_done(cluster.write(others(full)[0]))
        time.sleep(QUIET_SECONDS)
        return cluster.status(full)['last'] == last

    until(f'member {full} to stop storing', stores_nothing)
    leader = cluster.leader(others(full))
    began, cpu = time.monotonic(), cpu_seconds(cluster.processes[leader])
    before = cluster.status(leader)
    time.sleep(QUIET_SECONDS)
    after = cluster.status(leader)
    seconds = time.monotonic() - began
    frames, turns = ((after[name] - before[name]) / seconds for name in ('frames_sent', 'turns'))
    print(f'  the leader: {frames:.0f} frames and {turns:.0f} turns a second, '
          f'{(cpu_seconds(cluster.processes[leader]) - cpu) / seconds:.1%} of a processor', flush=True)
    assert max(frames, turns) < FRAMES_A_SECOND_MAX


def one_is_full(cluster, kind):
    state = cluster.check()
    full = cluster.leader()
    waiting = cluster.overflow([full], kind)
    cluster.leader(others(full))  # it has handed over
    check_rest(cluster, full, kind)
    assert cluster.read(full, 'local')[:len(state)] == state
    until('the verdict', lambda: 'free disk space for its state' in cluster.raftctl('status'))

    # The third member needs its vote, and then its log.
    leader = cluster.leader(others(full))
    cluster.kill(leader)
    cluster.await_done(cluster.write(others(full, leader)[0]))
    cluster.start(leader)

    cluster.give_room(full)
    cluster.await_done(waiting)
    cluster.check()


def all_are_full(cluster, kind):
    state = cluster.check()
    waiting = cluster.overflow(MEMBERS, kind)
    for n in MEMBERS:
        assert cluster.read(n, 'local')[:len(state)] == state
    waiting |= cluster.write(2)
    until('the verdict', lambda: json.loads(cluster.raftctl('status', '--json'))['writes'] == 'stopped')
    for n in MEMBERS:
        cluster.give_room(n)
    cluster.await_done(waiting)
    cluster.check()


def killed_while_full(cluster, kind, victims):
    state = cluster.check()
    cluster.overflow(victims, kind)
    cluster.kill(*victims)
    cluster.start(*victims)
    for n in victims:
        cluster.read(n, 'local')  # its start is over
    cluster.overflow(victims, kind)
    for n in victims:
        assert cluster.read(n, 'local')[:len(state)] == state
    for n in victims:
        cluster.give_room(n)
    cluster.check()


def leave_behind(cluster, kind):
    """Member 3 has no room, and the leader drops the log that it needs. Returns the state from before."""
    state = cluster.check()
    check_rest(cluster, 3, kind)
    drop_log(cluster, lambda: cluster.status(3)['last'])
    return state


def left_behind(cluster, kind):
    """The member keeps its state until it has room for the snapshot."""
    state = leave_behind(cluster, kind)
    check_rest(cluster, 3, kind)
    assert 'called clear' not in cluster.log(3), 'a whole database was replaced while it had no room'
    assert cluster.read(3, 'local')[:len(state)] == state
    cluster.give_room(3)
    cluster.check(may_load=[3])
    assert 'replaces its stored state' in cluster.log(3)


def left_behind_and_needed(cluster):
    """The member takes the snapshot, although it cannot load it yet."""
    leave_behind(cluster, 'map')
    leader = cluster.leader([1, 2])
    cluster.kill(leader)
    cluster.await_done(cluster.write(3 - leader))
    cluster.start(leader)
    cluster.give_room(3)
    cluster.check(may_load=MEMBERS)


def log_is_full(cluster):
    """The member is needed, and stores commands until its log has no room either."""
    state = cluster.check()
    cluster.overflow([3], 'disk')
    cluster.kill(2)
    waiting = cluster.write(1, 40, 10**6)
    until('a full log', lambda: cluster.status(3)['disk']['waits_for_room'])
    assert cluster.read(3, 'local')[:len(state)] == state
    cluster.give_room(3)
    cluster.await_done(waiting)
    cluster.start(2)
    cluster.check()


def main():
    options = prepare(__doc__)
    draw = random.Random(options.seed)
    kinds = 'map', 'disk'
    quick = [(kills, draw), *itertools.product((one_is_full, all_are_full), kinds)]
    more = list(itertools.product([killed_while_full], kinds, ([2], MEMBERS)))
    if options.rounds == 0:
        play(Cluster(options), quick)
    for _ in range(options.rounds):
        play(Cluster(options), draw.sample(quick + more, len(quick + more)))
        play(Cluster(options), [(log_is_full,)])
        play(Cluster(options), [(left_behind_and_needed,)])
        play(Cluster(options, PATIENT_ELECTION_MS), [(left_behind, draw.choice(kinds))])


if __name__ == '__main__':
    main()
