"""Lets a thread of the library wake a caller, who may be a greenlet.

gevent replaces threads, locks and queues by ones that work only among the greenlets of one thread. So this package
keeps the originals for its own threads, and wakes a greenlet through its hub. A program may patch before or after it
imports this package."""

import _thread
import gc
import sys
from collections import deque
from collections.abc import Callable
from typing import Any


def original(module: Any, name: str) -> Any:
    monkey = sys.modules.get('gevent.monkey')
    return getattr(module, name) if monkey is None else monkey.get_original(module.__name__, name)


_allocate_lock = original(_thread, 'allocate_lock')
this_thread = original(_thread, '_local')()  # has `calls_back` on a thread of the library
_main_hub: Any = None
_queues: dict[object, deque[Callable[[], object]]] = {}  # the first action of each is running


def is_patched(module: str = 'threading') -> bool:
    monkey = sys.modules.get('gevent.monkey')
    return monkey is not None and bool(monkey.is_module_patched(module))


def _gevent() -> Any:
    """Returns gevent if the caller is a greenlet that can wait. A signal handler may run in the hub, which cannot."""
    global _main_hub
    if not is_patched() or hasattr(this_thread, 'calls_back'):
        return None
    gevent = sys.modules['gevent']
    hub = gevent.get_hub()
    _main_hub = hub if hub.main_hub else _main_hub
    return gevent if gevent.getcurrent() is not hub else None


def in_main_hub() -> bool:
    """Returns whether the caller is a greenlet whose hub goes on running when it has left, unlike a pool thread's."""
    gevent = _gevent()
    return gevent is not None and bool(gevent.get_hub().main_hub)


def remember_main_hub() -> None:
    """Finds the hub for tell_program. gevent has no function that returns it on another thread."""
    global _main_hub
    if is_patched() and not in_main_hub() and _main_hub is None:
        hub_type = type(sys.modules['gevent'].get_hub())
        _main_hub = next((hub for hub in gc.get_objects() if type(hub) is hub_type and hub.main_hub), None)


def _tell_in_order(action: Callable[[], object], queue: object) -> None:
    actions = _queues.setdefault(queue, deque())
    actions.append(action)
    if len(actions) > 1:
        return
    while actions:
        sys.modules['gevent'].spawn(actions[0]).join()
        actions.popleft()
    del _queues[queue]


def tell_program(action: Callable[[], object], queue: object = 'log') -> None:
    """Runs the program's code, in order within each queue. Under gevent that needs a greenlet, because
    its locks can hang if a real thread uses them."""
    if _main_hub is None:
        action()
    else:
        _main_hub.loop.run_callback_threadsafe(sys.modules['gevent'].spawn, _tell_in_order, action, queue)


def courier(action: Callable[[], object]) -> Callable[[], object]:
    """Returns a function that any thread must call once, and that runs `action` where it can wake this caller."""
    gevent = _gevent()
    if gevent is None:
        return action
    watcher = gevent.get_hub().loop.async_()

    def arrive() -> None:
        watcher.close()
        gevent.spawn(action)

    watcher.start(arrive)
    send: Callable[[], object] = watcher.send
    return send


class Gate:
    """Its maker waits until any thread calls `open`."""

    def __init__(self) -> None:
        self._lock = _allocate_lock() if _gevent() is None else _thread.allocate_lock()
        self._lock.acquire()
        self.open = courier(self._lock.release)

    def wait(self, timeout: float = -1) -> bool:
        """Returns whether the gate was opened in time."""
        return bool(self._lock.acquire(timeout=timeout))
