#!/usr/bin/env python3
"""Prints what programs may rely on of the package `dgraft` that Python finds, one thing a line: classes and their
bases, fields, and functions with their parameters. A new parameter changes no line if it has a default and comes last.
"""
import dataclasses
import inspect
from collections.abc import Iterator
from typing import Any

import dgraft

SPECIAL_METHODS = ('__init__', '__enter__', '__exit__', '__aenter__', '__aexit__')


def function_facts(name: str, function: Any) -> Iterator[str]:
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name != 'self']
    required = sum(parameter.default is parameter.empty for parameter in parameters)
    yield f'{"coroutine" if inspect.iscoroutinefunction(function) else "function"} {name}, {required} required'
    for index, parameter in enumerate(parameters):
        default = '' if parameter.default is parameter.empty else f'={parameter.default!r}'
        if parameter.kind == parameter.POSITIONAL_OR_KEYWORD:
            yield f'parameter {name} {index} {parameter.name}{default}'
        if parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
            yield f'keyword {name} {parameter.name}{default}'


def class_facts(name: str, kind: type) -> Iterator[str]:
    yield from (f'base {name} {base.__name__}' for base in kind.__mro__[1:] if issubclass(base, Exception))
    if dataclasses.is_dataclass(kind):  # only the package makes these
        yield from (f'field {name} {field.name}' for field in dataclasses.fields(kind))
        return
    for method, function in inspect.getmembers(kind, inspect.isfunction):
        if function.__module__.startswith('dgraft') and (not method.startswith('_') or method in SPECIAL_METHODS):
            yield from function_facts(f'{name}.{method}', function)


for public in dgraft.__all__:
    value = getattr(dgraft, public)
    print('name', public)
    for fact in (class_facts if inspect.isclass(value) else function_facts)(public, value):
        print(fact)
