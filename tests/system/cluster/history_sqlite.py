"""The faults and checks of replica_history.py for members that keep their state in SQLite (history_database.h)."""
import contextlib
import glob
import os
import pathlib
import random
import signal
import sqlite3
import time

MEMBERS = 1, 2, 3
KILLS = 'kill-in-commit', 'kill-after-commit', 'kill-in-save'
LOSSES = 'lose-in-apply', 'lose-in-commit', 'lose-in-save', 'lose-in-look', 'lose-in-thread'
REQUIRED = *KILLS, *LOSSES, 'kill-in-load', 'loaded', 'kept-reply'  # kinds of lines in the history
TAIL_ENTRIES = 1024  # that a log keeps before its snapshot, on the small disk that history_database.c reports
HEARD_SECONDS = 0.3  # the election timeout: a leader keeps more entries for a member that it heard within that time


def others(member):
    return [other for other in MEMBERS if other != member]


def connect(member):
    return contextlib.closing(sqlite3.connect(f'file:n{member}.db?mode=ro', uri=True, timeout=60))


def rows(member):
    with connect(member) as database:
        return database.execute('SELECT place, command FROM commands ORDER BY place').fetchall()


def arm(member, fault):
    print(f'member {member}: {fault}', flush=True)
    path = pathlib.Path(f'fault-{member}-{fault}')
    path.touch()
    return path


def inflict(cluster, member, fault):
    path = arm(member, fault)
    cluster.await_while_running(f'{path} to strike', lambda: not path.exists())


def restart_after_kill(cluster, member):
    cluster.await_end(member, -signal.SIGKILL)
    cluster.start(member)
    cluster.progress()


def snapshot_index(member):
    return max((int(name.split('-')[1]) for name in glob.glob(f'n{member}/snapshot-*-*')), default=0)


def history_text(cluster, member):
    return pathlib.Path(f'history-{cluster.start_of[member]}').read_text()


def lose_state(cluster, member, fault):
    inflict(cluster, member, fault)
    cluster.await_while_running(f'member {member} to replace its state',
                                lambda: 'loaded ' in history_text(cluster, member).partition(fault)[2])


def newest_index(cluster, member):
    lines = history_text(cluster, member).split('\n')[:-1]
    return next((int(line.split()[3]) for line in reversed(lines) if line.startswith('applied ')), 0)


def leave_behind(cluster, absent):
    """Waits until the others have deleted entries that a stopped member lacks, so that it needs a snapshot."""
    present = others(absent)
    goal = newest_index(cluster, cluster.progress(present)) + TAIL_ENTRIES + 200
    time.sleep(HEARD_SECONDS)
    for member in present:
        cluster.await_while_running('the log to grow', lambda: newest_index(cluster, member) > goal)
        inflict(cluster, member, 'save-now')
    cluster.await_while_running('the others to save', lambda: min(map(snapshot_index, present)) > goal)
    cluster.progress(present)


def lose_transactions(cluster, member):
    """Puts an older copy in place of the database, as a power cut does with commits that were not synced."""
    print(f'member {member} loses its last transactions', flush=True)
    with connect(member) as database, contextlib.closing(sqlite3.connect('older.db')) as older:
        older.execute('PRAGMA synchronous = OFF')
        database.backup(older)
    cluster.progress()
    cluster.stop(signal.SIGKILL, member)
    for name in glob.glob(f'n{member}.db*'):
        os.remove(name)
    os.rename('older.db', f'n{member}.db')
    cluster.start(member)


def kill_in_received_load(cluster, member):
    cluster.stop(signal.SIGKILL, member)
    leave_behind(cluster, member)
    arm(member, 'kill-in-load')
    cluster.start(member)
    restart_after_kill(cluster, member)


def pause_until_behind(cluster, member):
    """The member's calls under way get their results from a snapshot, which lacks those that a start has skipped."""
    print(f'member {member} is paused until it needs a snapshot', flush=True)
    loads = history_text(cluster, member).count('loaded ')
    cluster.send(signal.SIGSTOP, member)
    cluster.progress(others(member))
    cluster.stop(signal.SIGKILL, *others(member))
    cluster.start(*others(member))
    leave_behind(cluster, member)
    cluster.send(signal.SIGCONT, member)
    cluster.await_while_running(f'member {member} to load',
                                lambda: history_text(cluster, member).count('loaded ') > loads)


def prepare(cluster):
    """Member 3 runs the release, if there is one. The others lose their state before they have saved it."""
    for member in (1, 2) if cluster.options.old else MEMBERS:
        cluster.programs[member] = cluster.options.member
        arm(member, 'lose-in-apply')


def strike(cluster):
    current = [member for member in MEMBERS if cluster.programs[member] == cluster.options.member]

    def victim():
        leader = cluster.progress()
        return leader if leader in current and random.random() < 0.5 else random.choice(current)

    # A member pauses before it rebuilds its state a second time, so a start comes before each loss.
    for fault, loss in zip(random.sample([*KILLS, lose_transactions, kill_in_received_load], 5), LOSSES):
        member = victim()
        if callable(fault):
            fault(cluster, member)
        else:
            arm(member, fault)
            restart_after_kill(cluster, member)
        cluster.progress()
        lose_state(cluster, member, loss)
    member = victim()
    cluster.await_while_running(f'member {member} to save', lambda: snapshot_index(member) > 0)
    arm(member, 'kill-in-load')
    arm(member, 'lose-in-commit')
    restart_after_kill(cluster, member)
    pause_until_behind(cluster, 3)
    if cluster.options.old:  # a leader of the release sends its snapshot
        cluster.progress()
        cluster.stop(signal.SIGTERM, 1)
        leave_behind(cluster, 1)
        cluster.stop(signal.SIGKILL, 2)
        cluster.start(1)
        cluster.progress([1, 3])
        cluster.start(2)


def await_equal_databases(cluster):
    cluster.rest(MEMBERS)
    cluster.await_while_running('the databases to be equal', lambda: rows(1) == rows(2) == rows(3) != [])
    print(f'the databases have the same {len(rows(1))} rows')
    cluster.rest([])


def violations(history):
    applied = sorted(history.command_at.items())
    for member in MEMBERS:
        stored = rows(member)
        if len(stored) == len(applied) + 1:  # a member that commits in `apply` was killed before it wrote its line
            stored.pop()
        if stored != applied[:len(stored)]:
            yield f'the database of member {member} does not have the commands that were applied'
        log = pathlib.Path(f'member-{member}.log').read_text()
        yield from (line for line in log.splitlines() if ' differ' in line)
    yield from (f'the history has no line "{kind}"' for kind in REQUIRED if history.counts[kind] == 0)
