#!/usr/bin/env -S python3 -B
"""Three members keep their states in LevelDB, while they are killed and their disks fill up, also during a load.

A member exits when its store fails, and this script is the supervisor that starts it again. After each scene, all
members must have the same commands: each acknowledged one once, and no other one twice."""
import contextlib
import os
import random

from harness import fill_disk, until
from store_cluster import MEMBERS, StoreCluster, drop_log, kills, others, play, prepare

FAILED = 'the store has failed'
BLOCK_BYTES = 32768  # of LevelDB's log
SMALL_BYTES = 16  # a command with room for its number


class Cluster(StoreCluster):
    def supervise(self):
        for n, process in list(self.processes.items()):
            if process.poll() is not None:
                assert process.returncode == os.EX_TEMPFAIL and 'No space left' in process.log(), \
                    f'member {n} has ended with {process.returncode}'
                with contextlib.suppress(BrokenPipeError):
                    process.stdin.close()
                process.stdout.close()
                self.start(n)

    def ask(self, n, *words):
        """Returns None if the member ends instead of answering."""
        process = self.processes[n]
        with contextlib.suppress(BrokenPipeError):
            print(*words, file=process.stdin, flush=True)
        answer = process.stdout.readline()
        return answer if answer.endswith('\n') else None

    def read(self, n, kind='read'):
        def answer():
            self.supervise()
            return self.ask(n, kind)

        return [int(number) for number in until(f'a read at member {n}', answer).split()]

    def commit(self, n, count=20, size=5000):
        """Submits new commands if the member ends before it has acknowledged these."""
        def is_settled(process, numbers):
            self.supervise()
            return numbers <= self.acknowledged() or self.processes[n] is not process

        def is_done():
            process, numbers = self.processes[n], self.write(n, count, size)
            until('the commands to be done', lambda: is_settled(process, numbers))
            return numbers <= self.acknowledged()

        until(f'member {n} to stay up', is_done)

    def overflow(self, members):
        """Fills these disks, and submits commands until a write fails. Of several members, two must fail.

        One round may not do: a node that prepares a segment in vain gives its space back."""
        def has_failed(n):
            fill_disk(self.disks[n])
            if numbers[n] <= self.acknowledged():
                numbers[n] |= self.write(n, 4)
            return FAILED in self.processes[n].log()

        numbers = {n: set() for n in members}
        for n in members:
            fill_disk(self.disks[n])
        until(f'{members} to lack room', lambda: sum([has_failed(n) for n in members]) >= min(len(members), 2))

    def give_room(self, *members):
        for n in members:
            (self.disks[n] / 'filler').unlink()

    def restart(self, *members):
        self.kill(*members)
        self.start(*members)

    def log_bytes(self, n):
        """Returns the size of the file to which LevelDB appends the batches that the member has applied."""
        self.read(n)
        return max(self.disks[n].glob('database/*.log')).stat().st_size


def end_a_block(cluster, n):
    """Commits until a batch ends exactly with a block of this member's LevelDB log."""
    def is_at_end():
        before = cluster.log_bytes(n)
        cluster.commit(n, 1, SMALL_BYTES)
        after = cluster.log_bytes(n)
        small_batch = after - before
        spare = -after % BLOCK_BYTES - small_batch
        if 0 <= spare < 100:  # the command's length still takes one byte
            cluster.commit(n, 1, SMALL_BYTES + spare)
        elif spare > 2 * small_batch + 50 > 0:
            cluster.commit(n, 1, SMALL_BYTES + spare - 2 * small_batch - 50)  # leaves room for the next round
        return cluster.log_bytes(n) % BLOCK_BYTES == 0

    until('a batch at the end of a block', is_at_end)


def one_is_full(cluster, role):
    """The restart at the end finds a program that has gone on writing after the failure.

    LevelDB then skips its log from the failed write to the next block that begins with a batch. If there is no such
    block, it also loses the later bookmarks, and dgraft repeats the commands. So the scene provides one."""
    cluster.check()
    leader = cluster.leader()
    full = leader if role == 'leader' else others(leader)[0]
    cluster.overflow([full])
    cluster.commit(others(full)[0])
    cluster.give_room(full)
    cluster.check()
    end_a_block(cluster, full)
    cluster.commit(full, 1, SMALL_BYTES)
    cluster.restart(full)
    cluster.check()


def all_are_full(cluster):
    cluster.check()
    cluster.overflow(MEMBERS)
    cluster.supervise()
    cluster.give_room(*MEMBERS)
    cluster.check()
    cluster.restart(*MEMBERS)
    cluster.check()


def await_held_load(cluster):
    def is_held():
        cluster.supervise()
        return 'the load is held' in cluster.processes[3].log()

    until('member 3 to load half of the state', is_held)


def load_is_interrupted(cluster, source, fault):
    """Member 3 loads its own snapshot or the leader's, and does not get to the end."""
    hold = cluster.disks[3] / 'hold'
    cluster.commit(1, 100)
    cluster.check(may_load=MEMBERS)
    hold.touch()
    if source == 'own':
        cluster.ask(3, 'save')
        cluster.commit(1)
        cluster.ask(3, 'lose')
    else:
        cluster.kill(3)
        last = max(cluster.status(n)['last'] for n in (1, 2))
        drop_log(cluster, lambda: last + 100)
        cluster.start(3)
    await_held_load(cluster)
    if fault == 'kill':
        cluster.restart(3)
        await_held_load(cluster)
        cluster.kill(3)
        hold.unlink()
        cluster.start(3)
    else:
        fill_disk(cluster.disks[3])
        hold.unlink()
        until('the load to fail', lambda: FAILED in cluster.processes[3].log())
        cluster.commit(1)
        cluster.give_room(3)
    cluster.check(may_load=MEMBERS)
    cluster.restart(3)
    cluster.check(may_load=MEMBERS)
    assert 'called clear' not in cluster.processes[3].log(), 'the loaded state was loaded again'


def main():
    options = prepare(__doc__)
    draw = random.Random(options.seed)
    quick = [(kills, draw), (one_is_full, 'leader'), (all_are_full,)]
    if options.rounds == 0:
        play(Cluster(options), [*quick, (load_is_interrupted, 'own', 'full'), (load_is_interrupted, 'leader', 'kill')])
    for _ in range(options.rounds):
        scenes = [*quick, (kills, draw), (one_is_full, 'follower')]
        loads = [(load_is_interrupted, source, fault) for source in ('own', 'leader') for fault in ('kill', 'full')]
        play(Cluster(options), draw.sample(scenes, len(scenes)) + draw.sample(loads, 2))


if __name__ == '__main__':
    main()
