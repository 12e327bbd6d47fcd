"""Puts dgraft's shared library into the package. It is compiled from the clone or the sdist, unless DGRAFT_LIBRARY is
set: to the file of a library that is already built, or to `system` for a package that uses the installed one."""
# setuptools has no types in Debian 12.
# mypy: disable-error-code="import, misc, no-untyped-call"

import os
import re
import shutil
import subprocess
import sysconfig
import tempfile
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

HERE = Path(__file__).resolve().parent
BUNDLED = 'libdgraft'  # the folder of an sdist that has the library's sources
TOP = HERE / BUNDLED if (HERE / BUNDLED).is_dir() else HERE.parent.parent
LIBRARY = 'libdgraft_shared.so.0'
PACKAGES = 'gcc libc6-dev make cmake pkg-config libxxhash-dev libsodium-dev libssl-dev'


def read_version() -> str:
    header = TOP / 'core/include/dgraft/version.h'
    if not header.is_file():
        raise SystemExit('this folder is not in a clone of dgraft: run `pip install ./tools/python` in a whole clone')
    return '.'.join(re.findall(r'#define DGRAFT_VERSION_(?:MAJOR|MINOR|PATCH) +(\d+)', header.read_text()))


def compile_library(build: Path) -> Path:
    options = ['-DCMAKE_BUILD_TYPE=Release', '-DCMAKE_C_FLAGS_RELEASE=-O2', '-DDGRAFT_TOOLS=OFF', '-DDGRAFT_BUS=OFF']
    jobs = str(len(os.sched_getaffinity(0)))
    try:
        subprocess.run(['cmake', '-S', str(TOP), '-B', str(build), *options], check=True)
        subprocess.run(['cmake', '--build', str(build), '-j', jobs, '--target', 'dgraft_shared'], check=True)
    except (OSError, subprocess.CalledProcessError):
        raise SystemExit(f"cannot compile dgraft's library: install Debian's {PACKAGES}, or set DGRAFT_LIBRARY=system "
                         'if the library is installed') from None
    return build / LIBRARY


class BuildWithLibrary(build_py):
    def run(self) -> None:
        super().run()
        choice = os.environ.get('DGRAFT_LIBRARY')
        if choice == 'system' or self.editable_mode:
            return
        if choice and not os.path.isfile(choice):
            raise SystemExit(f'DGRAFT_LIBRARY={choice} is not a file: give the absolute path of {LIBRARY}, or `system`')
        shutil.copy(choice or compile_library(Path(scratch, 'cmake')), Path(self.build_lib, 'dgraft', LIBRARY))
        shutil.copy(TOP / 'LICENSE', Path(self.build_lib, 'dgraft'))


class SdistWithLibrary(sdist):
    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, files)
        for folder in 'core', 'wire', 'storage', 'node', 'tools/cmake':
            shutil.copytree(TOP / folder, Path(base_dir, BUNDLED, folder), dirs_exist_ok=True)
        for file in 'CMakeLists.txt', 'LICENSE':
            shutil.copy(TOP / file, Path(base_dir, BUNDLED))


# A build folder in the clone would pass one installation's library on to the next.
with tempfile.TemporaryDirectory() as scratch:
    setup(version=read_version(), cmdclass={'build_py': BuildWithLibrary, 'sdist': SdistWithLibrary},
          options={'build': {'build_base': scratch}, 'bdist_wheel': {'plat_name': sysconfig.get_platform()}})
