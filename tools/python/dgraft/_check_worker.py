"""One interpreter of a check (_check.py).

The first interpreter calls dgraft_replica_check, and records the calls of its first run, and the states that it saves.
The others have other hash seeds. They replay these calls, from the beginning and from each saved state, and compare."""

import ctypes
import faulthandler
import io
import mmap
import os
import pickle
import random
import runpy
import signal
import sys
import tempfile
import traceback
import types
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, BinaryIO

from . import _replica_h as c
from ._arguments import as_bytes
from ._check import WORKER_MARK, Finding, Job, Report
from ._disk import Durable
from ._library import sentence
from ._machine import Machine, State, context, current

MAIN_NAME = '__dgraft_main__'
# Python frees some old objects when code first runs, and gives their addresses out next, in every process alike. So
# addresses are taken before several commands.
MOVED_COMMANDS = 3
WRONG_BOOKMARK = b'?' * c.BOOKMARK_BYTES  # stands for one of another length


class Journal:
    """A file of events. Of the processes that the library forks, only the first that has an event writes to it."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.file: BinaryIO | None = None
        self.tried = False

    def add(self, *event: object) -> None:
        try:
            if not self.tried:
                self.tried = True
                with suppress(FileExistsError):
                    self.file = self.path.open('xb')
            if self.file is not None:
                pickle.dump(event, self.file)
                self.file.flush()  # the process ends without closing it
        except OSError:  # it must not count as an exception of the user's method
            traceback.print_exc()
            self.file = None
            self.path.with_name('job').unlink(missing_ok=True)  # this needs no space, and tells `record`

    def __iter__(self) -> Iterator[Any]:
        if self.path.exists():
            with self.path.open('rb') as file:
                while file.peek(1):
                    yield pickle.load(file)


_runs = mmap.mmap(-1, 1)  # counts the forked processes, which share it


def take_addresses(count: int) -> list[object]:
    """Returns so many objects of each small size and each kind that Python recycles. While they live, the next objects
    get other addresses than in a process with another count."""
    return [(bytes(8 * size), (None,) * size, [], {}, size / 3, object()) for size in range(64) for _ in range(count)]


@contextmanager
def collected_events() -> Iterator[list[tuple[bytes, bytes]]]:
    current.published = []
    try:
        yield current.published
    finally:
        current.published = None


class Recorder(Machine):
    """Each event begins with the index of the last command that was applied, or 0."""

    def __init__(self, state: State, folder: Path) -> None:
        super().__init__(state, None)
        self.calls, self.saves = Journal(folder / 'calls'), Journal(folder / 'saves')
        self.index = 0
        self.process = 0
        self.moves_left = 0
        self.ballast: list[object] = []

    def apply(self, command: bytes) -> bytes:
        if self.process != os.getpid():  # Python does not notice the library's fork
            self.process = os.getpid()
            random.seed()
            _runs[0] = _runs[0] % 32 + 1
            self.moves_left = MOVED_COMMANDS
        if self.moves_left > 0:
            self.moves_left -= 1
            self.ballast += [command, take_addresses(_runs[0])]
        with collected_events() as events:
            result, found = super().apply(command), context()
        self.index = found.index
        self.calls.add(self.index, 'apply', (command, found), (result, events))
        return result

    def commit(self, bookmark: bytes) -> None:
        super().commit(bookmark)
        self.calls.add(self.index, 'commit', bookmark, None)

    def digest(self, version: int) -> int:
        digest = super().digest(version)
        self.calls.add(self.index, 'digest', version, digest)
        return digest

    def save(self, source: Any) -> Iterator[bytes]:
        saved = b''.join(super().save(source))
        self.saves.add(self.index, saved)
        yield saved

    def load(self, saved: bytes | BinaryIO) -> None:
        whole = saved if isinstance(saved, bytes) else saved.read()
        self.calls.add(self.index, 'load', whole, None)
        super().load(whole)


def store_opener(stack: ExitStack, folder: Path, make_state: Callable[[str], State]) -> Any:
    """Returns the library's `open`, which each of its processes calls once."""
    options = c.Options()

    def open_store(store: bytes) -> int | None:
        try:
            machine = Recorder(make_state(os.fsdecode(store)), folder)
            stack.enter_context(machine.attached(options))
            stored = machine.state.bookmark() if isinstance(machine.state, Durable) else None
            if stored is not None:
                bookmark = as_bytes('a bookmark', stored)
                options.bookmark = bookmark if len(bookmark) == c.BOOKMARK_BYTES else WRONG_BOOKMARK
            return ctypes.addressof(options)
        except BaseException:
            traceback.print_exc()
            return None

    return c.Open(open_store)


def record(job: Job, folder: Path, make_state: Callable[..., State], older: Callable[[], State] | None) -> Report:
    options, older_options, report = c.Options(), c.Options(), c.CheckReport()
    check = c.CheckOptions(same_rounding=True, **job.options)
    if job.commands is not None:
        check.count = len(job.commands)
        check.commands = (c.Command * check.count)(*(c.Command(data, len(data), *rest) for data, *rest in job.commands))
    with ExitStack() as stack:
        if job.on_disk:
            check.open = store_opener(stack, folder, make_state)
        else:
            stack.enter_context(Recorder(make_state(), folder).attached(options))
        if older is not None:
            if not job.on_disk:  # the library refuses that
                stack.enter_context(Machine(older(), None).attached(older_options))
            check.older = ctypes.pointer(older_options)
        finding = Finding(c.check(options, check, report))
    if not (folder / 'job').exists():
        return Report(Finding.NOT_CHECKED, f'the check cannot write to {folder}: free some disk space, or set TMPDIR')
    return Report(finding, sentence(report.why), report.index, report.states_differ, report.results_differ)


def repeat_call(machine: Machine, method: str, argument: Any) -> Any:
    if method != 'apply':
        return getattr(machine, method)(argument)
    command, current.replayed = argument
    try:
        with collected_events() as events:
            return machine.apply(command), events
    finally:
        current.replayed = None


def compare_calls(job: Job, machine: Machine, calls: list[Any], finding: Finding, circumstance: str) -> Report:
    noun = 'entry' if job.commands is None else 'command'
    for index, method, argument, expected in calls:
        place = (f'at {noun} {index}' if index else 'before the first command') + circumstance
        signal.setitimer(signal.ITIMER_REAL, job.timeout)
        try:
            found = repeat_call(machine, method, argument)
            if found == expected:
                continue
        except BaseException as error:
            traceback.print_exc()
            return Report(Finding.CRASH if method == 'apply' else finding, f'{method} raised {error!r} {place}', index)
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)
        if method == 'apply' and found[0] == expected[0]:
            return Report(finding, f'the published events first differ {place}', index)
        if method == 'apply':
            return Report(finding, f'the results first differ {place}', index, results_differ=True)
        return Report(finding, f'the states are first seen to differ {place}', index, states_differ=True)
    return Report(Finding.NOTHING, '')


def replay(job: Job, folder: Path, make_state: Callable[..., State]) -> Report:
    def new_machine() -> Machine:
        return Machine(make_state(tempfile.mkdtemp(dir=folder)) if job.on_disk else make_state(), None)

    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    faulthandler.register(signal.SIGALRM, chain=True)  # a call that hangs prints its traceback, and ends the process
    calls = list(Journal(folder / 'calls'))
    report = compare_calls(job, new_machine(), calls, Finding.APPLY, '')
    for index, saved in Journal(folder / 'saves'):
        later = [call for call in calls if call[0] > index or call[:2] == (index, 'digest')]
        commit = [(index, 'commit', bytes(c.BOOKMARK_BYTES), None)] if job.on_disk else []
        report = report and compare_calls(job, new_machine(), [(index, 'load', saved, None), *commit, *later],
                                          Finding.SAVE_LOAD, ", after loading another interpreter's saved state")
    return report


class MakerUnpickler(pickle.Unpickler):
    """Runs the caller's main module under another name, but only if the state is defined there."""

    def __init__(self, job: Job) -> None:
        super().__init__(io.BytesIO(job.makers))
        self.job = job

    def find_class(self, module: str, name: str) -> Any:
        if module == '__main__' and MAIN_NAME not in sys.modules:
            if self.job.main_module not in (None, '__main__'):
                names = runpy.run_module(str(self.job.main_module), run_name=MAIN_NAME, alter_sys=True)
            elif self.job.main_file is not None:
                names = runpy.run_path(self.job.main_file, run_name=MAIN_NAME)
            else:
                raise ImportError(f'{name} is not defined in a file: move it to a module')
            sys.modules['__main__'] = sys.modules[MAIN_NAME] = types.ModuleType(MAIN_NAME)
            vars(sys.modules[MAIN_NAME]).update(names)
        return super().find_class(module, name)


def main(directory: str) -> None:
    folder = Path(directory)
    job: Job = pickle.loads((folder / 'job').read_bytes())
    sys.argv = job.argv
    try:
        make_state, older = MakerUnpickler(job).load()
        records = os.environ[WORKER_MARK] == 'record'
        report = record(job, folder, make_state, older) if records else replay(job, folder, make_state)
    except Exception as error:
        traceback.print_exc()
        report = Report(Finding.NOT_CHECKED, f'a new interpreter cannot make the state: {error!r}')
    (folder / 'report').write_bytes(pickle.dumps(report))
    os._exit(0)  # without waiting for threads that the user's module has started
