"""Lets `apply` and the other callbacks log under gevent.

Callbacks run on real threads, but a log handler's lock and socket belong to the greenlets of the main thread. So the
callback makes the record, and waits while a greenlet passes it to the handlers. If gevent has left `threading`
alone, another thread does that, because a greenlet that cannot run may hold the lock."""

import _thread
import logging
import os
import traceback
from contextlib import suppress
from functools import cache, wraps

from ._errors import NotDone
from ._threads import Workers, calls_back
from ._waiting import Gate, is_patched, original, remember_main_hub, tell_program

_WAIT_S = 1.0  # a hub that is blocked may be waiting for this very callback


def _freeze_message(record: logging.LogRecord) -> None:
    """Formats the message now, because its arguments may be parts of a state that will change."""
    with suppress(Exception):  # the handler reports a bad format
        if record.args:
            record.msg, record.args = record.getMessage(), None


@cache
def _log_thread(process_id: int) -> Workers:
    """A forked child needs its own."""
    return Workers(1)


@cache
def _patch_logging_once() -> None:
    call_handlers = logging.Logger.callHandlers
    overdue = False  # a wait has expired, and no record has been handled since

    @wraps(call_handlers)
    def hand_over(logger: logging.Logger, record: logging.LogRecord) -> None:
        nonlocal overdue
        if not calls_back():
            return call_handlers(logger, record)
        handled = Gate()

        def handle() -> None:
            nonlocal overdue
            try:
                call_handlers(logger, record)
            except Exception:  # no caller is left to receive it
                traceback.print_exc()
            finally:
                overdue = False
                handled.open()

        _freeze_message(record)
        if is_patched():
            tell_program(handle)
        else:
            try:
                _log_thread(os.getpid()).submit(handle)
            except NotDone:  # the record is lost, because an exception in `apply` would end the process
                return
        if not overdue:
            overdue = not handled.wait(_WAIT_S)

    setattr(logging.Logger, 'callHandlers', hand_over)
    with getattr(logging, '_lock'):  # getLogger and isEnabledFor take it on the callback's thread
        setattr(logging, '_lock', original(_thread, 'RLock')())


def prepare_logging() -> None:
    """Must be called before the first callback. It changes nothing unless gevent has patched the program."""
    if any(map(is_patched, ('threading', 'socket', 'time'))):
        remember_main_hub()
        _patch_logging_once()
