"""dgraft/replica.h for ctypes. Structs and constants have the header's names, and a test compares them with it."""

from ctypes import CFUNCTYPE, POINTER, Structure, c_bool, c_char, c_char_p, c_int, c_size_t, c_ubyte, c_uint, c_uint64
from ctypes import c_void_p
from functools import partial
from typing import Any

from ._library import function

PREFIX = 'dgraft_replica_'

COMMAND_BYTES_MAX = 1048576
RESULT_BYTES_MAX = 64
WHY_BYTES = 512
MEMBERS_MAX = 16
ADDRESS_BYTES = 264
ADMIN_DEFAULT, ADMIN_ON, ADMIN_OFF = range(3)
DONE, NOT_DONE, UNKNOWN, GIVEN_UP = range(4)
STARTED, BUSY, CLOSED, INVALID = range(4)

Apply = CFUNCTYPE(c_size_t, c_void_p, c_void_p, c_size_t, c_void_p)
Save = CFUNCTYPE(c_bool, c_void_p, c_void_p)
Load = CFUNCTYPE(c_bool, c_void_p, c_void_p, c_size_t)
Log = CFUNCTYPE(None, c_void_p, c_char_p)
LeaderChanged = CFUNCTYPE(None, c_void_p, c_void_p, c_uint)
Digest = CFUNCTYPE(c_uint64, c_void_p, c_uint)
Look = CFUNCTYPE(None, c_void_p, c_void_p)
Done = CFUNCTYPE(None, c_void_p, c_int, c_void_p)


class Options(Structure):
    _fields_ = [('directory', c_char_p), ('members', c_char_p), ('id', c_uint), ('state', c_void_p), ('apply', Apply),
                ('save', Save), ('load', Load), ('log', Log), ('key_file', c_char_p), ('listen', c_char_p),
                ('first_start_ms', c_uint), ('directory_lost', c_bool), ('program', c_char_p),
                ('election_timeout_ms', c_uint), ('leader_changed', LeaderChanged), ('admin', c_int),
                ('flight_path', c_char_p), ('digest', Digest), ('version', c_uint), ('keep_log_seconds', c_uint)]


class Result(Structure):
    _fields_ = [('size', c_size_t), ('bytes', c_ubyte * RESULT_BYTES_MAX), ('why', c_char * WHY_BYTES),
                ('session', c_uint64), ('sequence', c_uint64), ('token', c_uint64), ('delivered', c_bool)]


class Member(Structure):
    _fields_ = [('id', c_uint), ('votes', c_bool), ('silent', c_bool), ('address', c_char * ADDRESS_BYTES),
                ('version', c_uint)]


class Status(Structure):
    _fields_ = [('id', c_uint), ('leader', c_uint), ('members', c_uint), ('healthy', c_bool),
                ('why', c_char * WHY_BYTES), ('member', Member * MEMBERS_MAX), ('version', c_uint),
                ('states_differ', c_bool), ('results_differ', c_bool), ('difference', c_char * WHY_BYTES),
                ('time_ahead_ns', c_uint64)]


class Call(Structure):
    _fields_ = [('done', Done), ('argument', c_void_p), ('timeout_ms', c_uint), ('retry', POINTER(Result)),
                ('local', c_bool)]


class Context(Structure):
    _fields_ = [('index', c_uint64), ('term', c_uint64), ('time_ns', c_uint64), ('caller_waits', c_bool),
                ('argument', c_void_p), ('version', c_uint)]


class Source(Structure):
    _fields_ = [('path', c_char_p), ('accept_loss', c_bool), ('last_index', c_uint64), ('last_time_ns', c_uint64),
                ('backup', c_char_p), ('skip', c_uint64), ('continue_log', c_bool)]


def _end(struct: Any) -> int:
    last = getattr(struct, struct._fields_[-1][0])
    return int(last.offset + last.size)


def _sized(name: str, result: Any, *arguments: Any) -> Any:
    """Returns a function that takes the Options and the Source above. Under its plain name it takes those of 0.2.0."""
    sizes = (c_size_t * 9)(_end(Options), 0, 0, 0, 0, _end(Source))
    return partial(function(f'{PREFIX}{name}_sized', result, POINTER(c_size_t), *arguments), sizes)


open = _sized('open', c_void_p, POINTER(Options), c_char_p, c_size_t)
close = function(PREFIX + 'close', None, c_void_p)
write = function(PREFIX + 'write', None, c_void_p, c_char_p, c_size_t)
get_status = function(PREFIX + 'get_status', None, c_void_p, POINTER(Status))
get_context = function(PREFIX + 'get_context', c_bool, POINTER(Context))
metrics = function(PREFIX + 'metrics', c_size_t, c_void_p, c_char_p, c_size_t)
start_text = function(PREFIX + 'start_text', c_char_p, c_int)
submit_async = function(PREFIX + 'submit_async', c_int, c_void_p, c_char_p, c_size_t, POINTER(Call))
read_async = function(PREFIX + 'read_async', c_int, c_void_p, Look, POINTER(Call))
add_member = function(PREFIX + 'add_member', c_int, c_void_p, c_uint, c_char_p, POINTER(Result), c_uint)
remove_member = function(PREFIX + 'remove_member', c_int, c_void_p, c_uint, POINTER(Result), c_uint)
transfer = function(PREFIX + 'transfer', c_int, c_void_p, c_uint, POINTER(Result), c_uint)
upgrade = function(PREFIX + 'upgrade', c_int, c_void_p, c_uint, POINTER(Result), c_uint)
save = function(PREFIX + 'save', c_int, c_void_p, POINTER(Result), c_uint)
backup = function(PREFIX + 'backup', c_int, c_void_p, c_char_p, POINTER(Result), c_uint)
restore = _sized('restore', c_bool, POINTER(Options), POINTER(Source), c_char_p, c_size_t)
