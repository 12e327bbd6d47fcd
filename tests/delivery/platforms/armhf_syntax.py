#!/usr/bin/env python3
"""armhf_syntax.py BUILD: the libraries and tools compile for 32-bit ARM without warnings, with both widths of time_t.

It takes the commands of a native build, and this machine's headers of the libraries that dgraft links."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
COMPILER = 'arm-linux-gnueabihf-gcc'
SHIPPED = re.compile(r'(core|wire|storage|node|tools)/(?!.*_avx2\.c)')
USES_TIME = re.compile(r'\b(time_t|timespec|timeval|tv_sec)\b')


def variants(entry):
    flags = [word for word in shlex.split(entry['command']) if re.match('-(I|D(?!.*AVX2)|W|std=)', word)]
    multiarch = Path('/usr/include').glob('*-linux-gnu')
    folders = [word for folder in ('/usr/include', *multiarch) for word in ('-idirafter', str(folder))]
    command = [COMPILER, '-fsyntax-only', '-D_FILE_OFFSET_BITS=64', *flags, *folders, entry['file']]
    yield command
    if USES_TIME.search(Path(entry['file']).read_text()):
        yield [*command, '-D_TIME_BITS=64']


def main():
    entries = {entry['file']: entry for entry in json.loads(Path(sys.argv[1], 'compile_commands.json').read_text())}
    commands = [command for file, entry in entries.items()
                if Path(file).is_relative_to(TOP) and SHIPPED.match(str(Path(file).relative_to(TOP)))
                for command in variants(entry)]
    if not any('-Werror' in command for command in commands):
        sys.exit('this build has no warnings turned on: configure it with -DDGRAFT_WERROR=ON')

    failed = sum(subprocess.run(command, check=False).returncode != 0 for command in commands)
    print(f'{len(commands) - failed} of {len(commands)} compilations for armhf are clean')
    sys.exit(failed > 0)


if __name__ == '__main__':
    main()
