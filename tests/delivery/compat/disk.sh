#!/bin/bash
# disk.sh RELEASE TODAY: programs with a state on a disk, in C and Python, go on with today's shared library from data that
# they wrote with the release's. The one in C is built once, with the release. The one in Python runs with the release's
# package and with today's.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
library=lib/libdgraft_shared.so.0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
compile "$release" "$here/programs/0.3.0/disk_member.c" member.o
gcc member.o "$release/$library" -o member

# Each of these runs the program with the steps that it is given.
c_old() { LD_LIBRARY_PATH=$release/lib ./member data "$@"; }
c_new() { LD_LIBRARY_PATH=$today/lib ./member data "$@"; }
python_old() { python_with "$release/tree" "$release" "$@"; }
python_new_library() { python_with "$release/tree" "$today" "$@"; }
python_new() { python_with "$here/../../.." "$today" "$@"; }

python_with() { # TREE PREFIX STEP...
    PYTHONPATH=$1/tools/python DGRAFT_LIBRARY=$2/$library /usr/bin/python3 -B "$here/programs/0.3.0/disk_member.py" data "${@:3}"
}

# reports TEXT PROGRAM STEP...
reports() {
    local said
    said=$("${@:2}")
    [ "$said" = "$1" ] || { echo "${*:2} reports '$said', not '$1'" && exit 1; }
}

# takes_over FIRST SECOND: the second program starts with what the first has left.
takes_over() {
    "$1" add add save add
    cp data.db older.db
    "$1" add die
    reports 'count 5 applied 1 loaded 0' "$2" add report die # the bookmark holds
    cp older.db data.db
    reports 'count 5 applied 2 loaded 0' "$2" report # an older one gets only the commands after it
    rm data.db
    reports 'count 5 applied 3 loaded 1' "$2" report # without one, the saved state is loaded
    rm -r data data.db

    "$1" add add save add add add lose 2>said || { cat said && exit 1; }
    reports 'count 5 applied 3 loaded 1' "$2" report # that of a lost state is ignored
    reports 'count 5 applied 0 loaded 0' "$2" report # but only once
    rm -r data data.db
}

takes_over c_old c_new
takes_over python_old python_new_library
takes_over python_old python_new
echo 'states on a disk go on from their bookmarks, in C and Python'
