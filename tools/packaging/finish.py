#!/usr/bin/env python3
"""Adds what a Debian package has besides the installed files: manual pages, completion, the unit, the copyright and
the changelog. CPack runs it after it has installed each component into a folder of STAGE.

    finish.py STAGE VERSION MAINTAINER COMPONENT=PACKAGE...
"""

import gzip
import os
import re
import shutil
import sys
import time
from email.utils import formatdate
from pathlib import Path

from manual_headers import write_header
from manual_tools import write_command, write_tools
from roff import Manual

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
NOW = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
LIBRARY = "Compile and link with `pkg-config --cflags --libs libdgraft`, or `libdgraft-shared`."
# The headers that get manual pages.
HEADERS = {"replica.h": LIBRARY, "caller.h": LIBRARY, "kv.h": LIBRARY, "feed.h": LIBRARY,
           "test_cluster.h": "Compile and link with `pkg-config --cflags --libs libdgraft_test`.",
           "sqlite.h": "Link with `-ldgraft_sqlite -lsqlite3`."}


def put(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(gzip.compress(text.encode(), mtime=0) if path.suffix == ".gz" else text.encode())


def compress_pages(folder: Path) -> None:
    for page in list(folder.glob("man*/*")):
        if page.is_symlink():
            Path(f"{page}.gz").symlink_to(f"{page.readlink()}.gz")
        else:
            put(Path(f"{page}.gz"), page.read_text())
        page.unlink()


def replace_source_links(folder: Path, page: Path) -> None:
    """Replaces each link to a file that only the source tree has by the name of that file."""
    def replace(link: re.Match[str]) -> str:
        text, target = link.groups()
        path = os.path.relpath(page.parent / target, folder)
        if (folder / path).exists() or not (ROOT / path).exists():
            return link[0]
        if path == "LICENSE":
            return f"[{text}]({target.removesuffix(path)}copyright)"
        _, include, header = path.partition("/include/")
        name = f"`<{header}>`" if include else f"`{path}` in the source tree"
        return name if f"/{path}".endswith("/" + text.strip("`/")) else f"{text} ({name})"

    put(page, re.sub(r"\[([^][]+)\]\(([^)#:\s]+)(?:#[^)]*)?\)", replace, page.read_text()))


def add_documents(folder: Path, version: str, maintainer: str) -> None:
    """Each package has the manual, because the library's messages name it."""
    shutil.copytree(ROOT / "docs", folder / "docs", copy_function=shutil.copyfile,
                    ignore=shutil.ignore_patterns(".*", "target", "__pycache__"))
    for page in "README.md", "CHANGELOG.md":
        put(folder / page, (ROOT / page).read_text())
    for copy in folder.rglob("*.md"):
        replace_source_links(folder, copy)
    put(folder / "copyright", (ROOT / "LICENSE").read_text())
    put(folder / "changelog.gz", (ROOT / "CHANGELOG.md").read_text())
    put(folder / "changelog.Debian.gz",
        f"dgraft ({version}) unstable; urgency=medium\n\n"
        "  * Built from dgraft's sources. changelog.gz lists the changes.\n\n"
        f" -- {maintainer}  {formatdate(NOW).replace('-0000', '+0000')}\n")


def add_to_tools(root: Path, manual: Manual) -> None:
    unit = HERE / "raftd@.service"
    write_tools(manual, root / "usr/bin", unit)
    for each in unit, HERE / "dgraft-archive@.service":
        put(root / "usr/lib/systemd/system" / each.name, each.read_text())
    for program in "raftd", "raftctl":
        put(root / "usr/share/bash-completion/completions" / program, (HERE / "completion.bash").read_text())
    (root / "etc/dgraft").mkdir(parents=True)
    (root / "var/lib/dgraft").mkdir(parents=True)


def main() -> None:
    stage, version, maintainer, *packages = sys.argv[1:]
    os.umask(0o022)
    for component, package in (pair.split("=") for pair in packages):
        root = Path(stage, component)
        manual = Manual(root / "usr/share/man", version.split("-")[0], time.strftime("%F", time.gmtime(NOW)))
        if component == "tools":
            add_to_tools(root, manual)
        elif component == "sqlite":
            write_command(manual, root / "usr/bin", ["dgraft-sqlite"], "")
            unit = HERE / "dgraft-sqlite@.service"
            put(root / "usr/lib/systemd/system" / unit.name, unit.read_text())
        for header in root.glob("usr/include/dgraft/*.h"):
            if header.name in HEADERS:
                write_header(manual, header, HEADERS[header.name])
        compress_pages(manual.folder)
        add_documents(root / "usr/share/doc" / package, version, maintainer)


main()
