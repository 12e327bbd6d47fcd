#!/bin/bash
# sqlite.sh RELEASE TODAY [OPTION...]: runs tests/system/cluster/replica_history.py --sqlite with one member of a release.
# RELEASE and TODAY are folders that dgraft was installed into; the options are that script's.
set -euo pipefail
tests=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

build() { # PREFIX PROGRAM
    local flags
    read -ra flags < <(PKG_CONFIG_PATH=$1/lib/pkgconfig pkg-config --libs libdgraft sqlite3)
    gcc -std=c11 -D_POSIX_C_SOURCE=200809L -DHISTORY_SQLITE -Wall -Wextra -Werror -I"$1/include" -I"$tests/.." \
        "$tests"/system/cluster/history_{member,database}.c "${flags[@]}" -o "$2"
}

build "$1" "$work/old"
build "$2" "$work/new"
"$tests/system/cluster/replica_history.py" "$work/new" --sqlite --old "$work/old" --raftctl "$2/bin/raftctl" "${@:3}"
