#!/usr/bin/python3
"""stack.py FILE: prints the most stack that dgraft_step can use, from the output of gcc -fcallgraph-info=su.

Functions outside the core count as 0. On the way from there, recursion, calls by pointer and frames of
unbounded size are errors."""
import functools
import re
import sys
from pathlib import Path

graph = Path(sys.argv[1]).read_text()
unbounded = {'__indirect_call', *re.findall(r'title: "([^"]+)" label: "[^"]*\(dynamic\)', graph)}
frames = {name: int(size) for name, size in re.findall(r'title: "([^"]+)" label: "[^"]*\\n(\d+) bytes', graph)}
calls = re.findall(r'sourcename: "([^"]+)" targetname: "([^"]+)"', graph)


@functools.cache
def deepest(function):
    if function in unbounded:
        sys.exit(f'the stack has no bound that this script can find: dgraft_step reaches {function}')
    return frames.get(function, 0) + max((deepest(to) for caller, to in calls if caller == function), default=0)


print(max(deepest(name) for name in frames if 'dgraft_step' in name))
