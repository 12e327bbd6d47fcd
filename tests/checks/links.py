#!/usr/bin/env python3
"""links.py PAGE...: prints each link of these Markdown files whose file or anchor does not exist, and exits with 1.
Anchors are made from headings as GitHub makes them. Links to other sites are not followed."""

import re
import sys
from collections import Counter
from functools import cache
from pathlib import Path
from urllib.parse import unquote

FENCE = re.compile(r'^ *```.*?^ *```', re.MULTILINE | re.DOTALL)
LINK = re.compile(r'\]\(([^)\s]+)(?: "[^"]*")?\)|^\[[^]^]+\]: +(\S+)$', re.MULTILINE)


def read_prose(page: Path) -> str:
    return FENCE.sub('', page.read_text(encoding='utf-8'))


@cache
def read_anchors(page: Path) -> set[str]:
    prose = read_prose(page)
    anchors = set(re.findall(r'<a (?:id|name)="([^"]+)"', prose))
    seen: Counter[str] = Counter()
    for heading in re.findall(r'^#{1,6} +(.*\S)', prose, re.MULTILINE):
        name = re.sub(r'[^\w -]', '', LINK.sub('', heading)).lower().replace(' ', '-')
        anchors.add(f'{name}-{seen[name]}' if seen[name] else name)
        seen[name] += 1
    return anchors


def is_dead(page: Path, link: str) -> bool:
    if re.match(r'[a-z]+:', link):
        return False
    file, _, anchor = unquote(link).partition('#')
    target = page.parent / file if file else page
    return not target.exists() or (anchor != '' and target.suffix == '.md' and anchor not in read_anchors(target))


def main() -> int:
    status = 0
    for page in map(Path, sys.argv[1:]):
        prose = re.sub(r'`(?:[^`\n]|\n(?!\n))*`', 'code', read_prose(page))
        for link in sorted({inline or defined for inline, defined in LINK.findall(prose)}):
            if is_dead(page, link):
                print(f'{page} links to nothing: {link}')
                status = 1
    return status


sys.exit(main())
