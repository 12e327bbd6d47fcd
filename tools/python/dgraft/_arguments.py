"""Checks and converts arguments. Each refusal names the argument; ctypes would not, or would accept it."""

import inspect
import math
import operator
import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

UNSIGNED_MAX = 2**32 - 1

Bytes = bytes | bytearray | memoryview
Address = str | tuple[str, int]
Members = str | Sequence[Address] | Mapping[int, Address]


def _wrong_type(name: str, wanted: str, value: object) -> TypeError:
    return TypeError(f'`{name}` must be {wanted}, not {"None" if value is None else type(value).__name__}')


def required_string(name: str, value: object) -> bytes:
    """Returns a C string. A zero byte would silently end it."""
    if not isinstance(value, (str, bytes, os.PathLike)):
        raise _wrong_type(name, 'a str', value)
    encoded = os.fsencode(value)
    if b'\0' in encoded:
        raise ValueError(f'`{name}` contains a zero byte')
    return encoded


def string(name: str, value: object) -> bytes | None:
    return None if value is None else required_string(name, value)


def absolute(path: bytes | None) -> bytes | None:
    """A key file is opened again later, perhaps in another directory. Unlike abspath, this keeps "link/.." intact."""
    if path:
        with suppress(OSError):  # the working directory is gone
            return os.path.join(os.getcwdb(), path)
    return path


def unsigned(name: str, value: int, most: int = UNSIGNED_MAX) -> int:
    if not hasattr(value, '__index__'):
        raise _wrong_type(name, 'an int', value)
    if not 0 <= value <= most:
        raise ValueError(f'`{name}` is {value}, and must be from 0 to {most}')
    return operator.index(value)


def flag(name: str, value: object) -> bool:
    """A text such as "false" from the environment would count as true."""
    if isinstance(value, str) and value.lower() not in ('', '1', 'true', 'yes', 'on'):
        raise _wrong_type(name, 'True or False', value)
    return bool(value)


def milliseconds(timeout: float) -> int:
    """Converts a timeout in seconds. It never gives 0, which the library takes for its default."""
    if not hasattr(timeout, '__float__'):
        raise _wrong_type('timeout', 'a number of seconds', timeout)
    if not 0 < timeout <= UNSIGNED_MAX // 1000:
        raise ValueError(f'`timeout` is {timeout}: give seconds, more than 0 and at most {UNSIGNED_MAX // 1000}')
    return math.ceil(timeout * 1000)


def as_bytes(name: str, value: object) -> bytes:
    """Returns bytes that no other thread can change."""
    if not isinstance(value, (bytes, bytearray, memoryview)):
        raise TypeError(f'{name} must be bytes, not {type(value).__name__}: encode it')
    return bytes(value)


def check_function(name: str, value: object) -> None:
    if not callable(value):
        raise _wrong_type(name, 'a function', value)
    if any(inspect.iscoroutinefunction(one) or inspect.isasyncgenfunction(one) for one in (value, value.__call__)):
        raise TypeError(f'`{name}` runs on a thread of the replica, where nothing can be awaited: define it with '
                        '`def`, not `async def`')


def check_takes_one(name: str, function: Any, argument: str) -> None:
    check_function(name, function)
    if inspect.isgeneratorfunction(function):
        raise TypeError(f'`{name}` is a generator, which would never run: use `return`, not `yield`')
    try:
        inspect.signature(function, follow_wrapped=False).bind(None)
    except TypeError:
        raise TypeError(f'`{name}` must take one argument: {argument}') from None
    except ValueError:  # some built-in functions have no signature
        pass


def has_plain_method(value: object, name: str, arguments: int = 0) -> bool:
    """Returns whether the object's class has such a method, which can be called with so many arguments."""
    if not callable(getattr(type(value), name, None)):
        return False
    try:
        inspect.signature(getattr(value, name), follow_wrapped=False).bind(*[None] * arguments)
    except TypeError:
        return False
    except ValueError:  # some built-in functions have no signature
        pass
    check_function(name, getattr(value, name))
    return True


def address_of(name: str, value: object) -> str:
    match value:
        case str() | bytes():
            return os.fsdecode(value)
        case (str(host), int(port)):
            scheme, separator, host = host.rpartition('://')
            if ':' in host and not host.startswith('['):
                host = f'[{host}]'
            return f'{scheme}{separator}{host}:{port}'
    raise TypeError(f'`{name}` has {value!r}, and an address is "HOST:PORT" or (str, int)')


def address_list(servers: object) -> bytes:
    if not isinstance(servers, Iterable):
        raise _wrong_type('servers', 'a str or a list', servers)
    addresses = [servers] if isinstance(servers, (str, bytes)) else servers
    return required_string('servers', ','.join(address_of('servers', address) for address in addresses))


def member_list(members: object) -> bytes | None:
    """A set is refused, because its order differs between processes."""
    if members is None or isinstance(members, (str, bytes)):
        return string('members', members)
    if not isinstance(members, (Mapping, Sequence)):
        raise _wrong_type('members', 'a str, a list or a dict', members)
    if not members:
        raise ValueError('`members` is empty: list all members, or pass None for a single one')
    if isinstance(members, Mapping):
        entries = [f'{number}={address_of("members", address)}' for number, address in members.items()]
    else:
        entries = [address_of('members', address) for address in members]
        if not any('=' in entry for entry in entries):
            entries = [f'{number}={entry}' for number, entry in enumerate(entries, 1)]
    return string('members', ','.join(entries))


def leader_list(leaders: object) -> bytes | None:
    if leaders is None or isinstance(leaders, (str, bytes)):
        return string('leaders', leaders)
    if not isinstance(leaders, Sequence):
        raise _wrong_type('leaders', 'a list of ids', leaders)
    return string('leaders', ','.join(map(str, leaders)) or None)
