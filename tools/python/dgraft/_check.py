"""The caller's side of `check`. A hash seed is fixed when an interpreter starts, and fork is safe only without threads.
So all work is done in new interpreters, which run _check_worker.py."""

import enum
import os
import pickle
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from ._arguments import Bytes, as_bytes, milliseconds, string, unsigned
from ._errors import NotDone
from ._machine import State

OTHER_HASH_SEEDS = 5
WORKER_MARK = 'DGRAFT_CHECK_WORKER'  # in the environment of the new interpreters
WORKER = 'import sys; sys.path[:] = sys.argv[2:]; from dgraft._check_worker import main; main(sys.argv[1])'


class Finding(enum.Enum):
    """What `check` found, by its likely cause."""

    NOTHING = 0
    APPLY = 1  # `apply` or `digest` depends on more than the state and the command
    SAVE_LOAD = 2  # `save` and `load` do not keep the state
    VERSION = 3  # the older program disagrees before the cluster's version has risen
    RESULTS = 4  # only results differ
    CRASH = 5  # `apply` raised an exception, or published too much; or a method crashed or hung
    NOT_CHECKED = 6  # wrong options or files, a missed comparison, or a fault that may be no bug
    DISK = 7  # only with `on_disk`: a batch, the bookmark, `roll_back` or a view is wrong


@dataclass(frozen=True)
class Report:
    """What `check` returns. It is true only if the finding is NOTHING."""

    finding: Finding
    why: str  # what was found and what to do; or what was checked, and what was not
    index: int = 0  # of the command at which the difference showed; 0: none
    states_differ: bool = False
    results_differ: bool = False

    def __bool__(self) -> bool:
        return self.finding is Finding.NOTHING


@dataclass(frozen=True)
class Command:
    """A command for `check`, with the context that `apply` finds. Neither number may fall."""

    data: Bytes
    time_ns: int = 0  # 0: 10 ms after the command before, from 1 January 2020 on
    version: int = 0  # of the cluster; 0: as for the command before, at first the state's


@dataclass(frozen=True)
class Job:
    """What the workers need."""

    makers: bytes  # `make_state` and `older`, which can be unpickled only after the main module has run
    main_module: str | None
    main_file: str | None
    argv: list[str]
    commands: list[tuple[bytes, int, int]] | None
    options: dict[str, bytes | int | None]  # fields of dgraft_replica_check_options
    timeout: float
    on_disk: bool


def check(make_state: Callable[[], State] | Callable[[str], State], commands: Iterable[Bytes | Command] | None = None,
          *, path: str | os.PathLike[str] | None = None, older: Callable[[], State] | None = None, seed: int = 0,
          pause_ms: int = 2, timeout: float = 10, same_time_zone: bool = False, same_locale: bool = False,
          on_disk: bool = False) -> Report:
    """Runs commands as members would, in many processes, and compares results, events and states. In a unit test:

        report = dgraft.check(Counter, [b'1', b'2', b'3'], pause_ms=1000)
        assert report, report.why

    This is the library's check, followed by runs in interpreters with five other hash seeds, which show a dependence
    on hash() or the order of a set. The rounding mode is not varied, because Python never changes it. The commands
    and some saved states go to a temporary directory.

    States are compared by `digest`. Without one, the check compares how often each byte value occurs in what `save`
    returns, and a difference is NOT_CHECKED. Only results and events are then compared between hash seeds, or if two
    saves of one state differ, as with the time in a gzip header.

    The finding is also NOT_CHECKED if `save`, `freeze` or `digest` fails after the last command, or after the last one
    of `older`. A `save` or `freeze` that cannot work there must raise SaveLater. Earlier failures are only counted in
    `why`. `query` is never called.

    make_state      your class, or a function that returns a new state. New interpreters import it, so define it at the
                    top level of a module. If that is the main script, guard its work by `if __name__ == '__main__':`
    commands        the first has index 1
    path            instead of commands: a backup, or the directory of a member, which may be running
    older           as make_state, for the program before an upgrade. Begin with a Command of its version
    seed            chooses the hash seeds, and where the state is saved and loaded
    pause_ms        between the first two runs. Set 1000 to find a clock of whole seconds
    timeout         how many seconds one call of a method may take
    same_time_zone  all members have the same, so the state may depend on it; likewise same_locale
    on_disk         for a Durable state, which is otherwise NOT_CHECKED. make_state then takes a folder, and opens or
                    creates its store there. The check also tests the bookmark, `roll_back` and views, and opens the
                    store again after an exit and after each of 20 kills. It needs `roll_back`, and takes no `older`.
                    Power failures are not checked
    """
    if WORKER_MARK in os.environ:
        raise RuntimeError("importing the state's module calls check again: guard it by `if __name__ == '__main__':`")
    if not callable(make_state):
        raise TypeError(f'check makes its own states: pass the class {type(make_state).__name__}, not an object')
    try:
        makers = pickle.dumps((make_state, older))
    except (pickle.PicklingError, AttributeError) as error:
        raise TypeError(f'new interpreters cannot import the state ({error}): define it at the top level') from None
    main = sys.modules['__main__']
    job = Job(makers, getattr(main.__spec__, 'name', None), getattr(main, '__file__', None), sys.argv,
              None if commands is None else [_fields_of(command) for command in commands],
              dict(path=string('path', path), seed=unsigned('seed', seed, 2**64 - 1), timeout_ms=milliseconds(timeout),
                   pause_ms=unsigned('pause_ms', pause_ms), same_time_zone=same_time_zone, same_locale=same_locale),
              timeout, on_disk)
    with tempfile.TemporaryDirectory(prefix='dgraft-check-') as folder:
        Path(folder, 'job').write_bytes(pickle.dumps(job))
        return _run_workers(Path(folder), seed * (OTHER_HASH_SEEDS + 1) % 2**31 + 1)


def _fields_of(command: Bytes | Command) -> tuple[bytes, int, int]:
    whole = command if isinstance(command, Command) else Command(command)
    return (as_bytes('a command', whole.data), unsigned('time_ns', whole.time_ns, 2**64 - 1),
            unsigned('version', whole.version))


def _run_workers(folder: Path, first_seed: int) -> Report:
    recorded = _run_worker(folder, 'record', first_seed)
    if not recorded:
        return recorded
    for hash_seed in range(first_seed + 1, first_seed + 1 + OTHER_HASH_SEEDS):
        report = _run_worker(folder, 'replay', hash_seed)
        if report.finding is Finding.NOT_CHECKED:
            return report
        if report:
            continue
        if _run_worker(folder, 'replay', first_seed):
            cause = (f'with PYTHONHASHSEED={hash_seed} instead of {first_seed}. The likely cause is the hash seed: '
                     'sort each set before you iterate over it, and use hashlib instead of hash()')
        else:
            cause = 'in a new interpreter. The likely cause is random numbers, id(), or the clock'
        return replace(report, why=f'{report.why}, {cause}')
    return replace(recorded, why=f'{recorded.why}. {OTHER_HASH_SEEDS + 1} hash seeds were compared')


def _run_worker(folder: Path, task: str, hash_seed: int) -> Report:
    answer = folder / 'report'
    answer.unlink(missing_ok=True)
    flags = ['-O'] * sys.flags.optimize + ['-B'] * sys.dont_write_bytecode
    environment = {**os.environ, 'PYTHONHASHSEED': str(hash_seed), WORKER_MARK: task, 'TMPDIR': str(folder)}
    try:
        done = subprocess.run([sys.executable, *flags, '-u', '-c', WORKER, folder, *sys.path], stdin=subprocess.DEVNULL,
                              env=environment)
    except BlockingIOError:
        raise NotDone('cannot start a process: try again, or raise the limit on tasks') from None
    if done.returncode == -signal.SIGALRM:
        return Report(Finding.CRASH, 'a method did not return within `timeout`')
    if not answer.exists():
        return Report(Finding.NOT_CHECKED, f'an interpreter of the check, with PYTHONHASHSEED={hash_seed}, ended with '
                      f'status {done.returncode}: see its error output')
    report: Report = pickle.loads(answer.read_bytes())
    return report
