#!/bin/bash
# callers.sh RELEASE TODAY: runs the scene Versions of tests/system/callers, with members and callers of the release.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
callers=$here/../../system/callers
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

build_program() { # PREFIX SOURCE PROGRAM
    gcc -std=c11 -D_GNU_SOURCE -I"$1/include" -I"$here/../../.." -c "$callers/$2.c" -o "$work/program.o"
    link_with "$1" "$work/program.o" "$work/$3"
}

build_program "$2" caller_service caller_service
build_program "$2" caller_client caller_client
build_program "$1" caller_service old_service
build_program "$1" caller_client old_client
ln -s "$2/bin/raftctl" "$work"
"$callers/scenes.py" "$work" --old "$work/old_service" --old-client "$work/old_client" Versions
