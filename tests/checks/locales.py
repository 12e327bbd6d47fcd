#!/usr/bin/env python3
"""locales.py [TREE]: no code that is loaded into a user's program depends on that program's locale.

wire/posix/c_locale.h has the replacements. The tools' own processes stay in the locale "C", because none sets another.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

LOADED = ('core', 'wire', 'storage', 'node', 'tools/common/cli', 'tools/sqlite/state', 'tools/sqlite/member',
          'tools/sqlite/vfs')
SETS = re.compile(r'\b(setlocale|uselocale)\b')
DEPENDS = re.compile(r'''\b(
    strn?casecmp | strcasestr | strcoll | strxfrm | alphasort | fnmatch | glob | wordexp | regcomp | rpmatch
    | tow?(lower|upper) | isw?(alnum|alpha|blank|cntrl|x?digit|graph|lower|print|punct|space|upper)
    | strto(d|f|ld) | atof | strfrom[dfl] | [efg]cvt | strfmon | v?[fs]?scanf | localeconv | nl_langinfo
    | mbr?len | mbr?towc | mbsn?r?towcs | wcr?tomb | wcs[a-z]+ | wcwidth | strptime | getdate
    | strftime(?!\([^";]*"([^"%]|%[YmdHMSFTz])*")  # these conversions give only digits
    | strerror(_r)? | perror | strsignal | psignal | gai_strerror | hstrerror | dlerror
    )\b''', re.VERBOSE)
# A decimal point, which "%.0f" lacks; groups of digits; the text of errno; wide characters.
FORMAT = re.compile(r"%(?!\.0f)[-+#0-9.*]*(?:[lL]?[aAeEfFgG]|'|m|l[cs])")
TOKEN = re.compile(r'''/\*.*?\*/|//[^\n]*|'(?:\\.|[^\\'])*'|"(?:\\.|[^\\"])*"''', re.DOTALL)
TIME_FORMAT = re.compile(r'strftime\([^";]*$')

ALLOWED = {
    'wire/posix/c_locale.h': {'strerror', 'strsignal'},  # only without glibc
    'wire/transport/udp/udp_lookup.c': {'uselocale', 'gai_strerror'},  # it changes to "C" for that call
    'node/replica/check/replica_check_vary.c': {'setlocale', 'nl_langinfo'},  # it tries other locales, in a child
    'tools/sqlite/vfs/sql_preload.c': {'dlerror'},  # in a constructor, before the program can set a locale
    'tools/common/cli/cli_value.c': {'strtod'},  # only the tools parse a command line
}


def offences(source: str, is_loaded: bool) -> Iterator[tuple[int, str]]:
    """Yields the offset and the text of each forbidden name or conversion."""
    code = list(source)
    for token in TOKEN.finditer(source):
        if token[0][0] == '"' and TIME_FORMAT.search(source, max(token.start() - 200, 0), token.start()):
            continue
        code[token.start():token.end()] = ' ' * len(token[0])
        if token[0][0] == '"' and is_loaded:
            yield from ((token.start(), found) for found in FORMAT.findall(token[0].replace('%%', '')))

    for pattern in (SETS, DEPENDS) if is_loaded else (SETS,):
        yield from ((found.start(), found[0]) for found in pattern.finditer(''.join(code)))


def main() -> int:
    tree = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[2]
    paths = [path for top in ('core', 'wire', 'storage', 'node', 'tools') for path in tree.glob(f'{top}/**/*.[ch]')]
    complaints = [] if paths else [f'{tree} has no sources']
    for path in sorted(paths):
        name = path.relative_to(tree).as_posix()
        source = path.read_text(encoding='utf-8')
        for offset, text in offences(source, name.startswith(LOADED)):
            if text not in ALLOWED.get(name, ()):
                line = source.count('\n', 0, offset) + 1
                complaints.append(f'{name}:{line}: {text} involves the locale; see wire/posix/c_locale.h')

    for complaint in complaints:
        print(complaint)
    return 1 if complaints else 0


if __name__ == '__main__':
    sys.exit(main())
