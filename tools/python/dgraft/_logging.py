"""Lets `apply` and the other callbacks log under gevent.

Callbacks run on real threads, but a log handler's lock and socket belong to the greenlets of the main thread. So the
callback makes the record, and waits while a greenlet passes it to the handlers."""

import _thread
import logging
from contextlib import suppress
from functools import cache, wraps

from ._threads import calls_back
from ._waiting import Gate, in_main_hub, is_patched, original, tell_program

_WAIT_S = 1.0  # a hub that is blocked may be waiting for this very callback


def _freeze_message(record: logging.LogRecord) -> None:
    """Formats the message now, because its arguments may be parts of a state that will change."""
    with suppress(Exception):  # the handler reports a bad format
        if record.args:
            record.msg, record.args = record.getMessage(), None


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
            finally:
                overdue = False
                handled.open()

        _freeze_message(record)
        tell_program(handle)
        if not overdue:
            overdue = not handled.wait(_WAIT_S)

    setattr(logging.Logger, 'callHandlers', hand_over)
    with getattr(logging, '_lock'):  # getLogger and isEnabledFor take it on the callback's thread
        setattr(logging, '_lock', original(_thread, 'RLock')())


def prepare_logging() -> None:
    """Must be called before the first callback. It changes nothing unless gevent has patched `threading`."""
    if is_patched():
        in_main_hub()  # remembers the hub for tell_program
        _patch_logging_once()
