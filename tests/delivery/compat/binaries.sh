#!/bin/bash
# binaries.sh RELEASE TODAY: a binary that was linked against the release's shared library never runs with a wrong
# struct. With today's library it works, or ends with "undefined symbol". It must work if its structs are fixed: those of
# the plain names, and of kv.h. waiting.sh checks the blocking calls of caller.h.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"

build_binary() { # PROGRAM SOURCE [OPTION...]
    gcc -std=c11 -D_GNU_SOURCE -I"$release/include" "${@:3}" "$2" "$release/lib/libdgraft_shared.so.0" -o "$1"
}

run_today() { # PROGRAM ARGUMENT...
    LD_LIBRARY_PATH=$today/lib timeout 300 "./$1" "${@:2}" >out 2>err
}

build_binary plain "$release/tree/tests/delivery/shared_library/every_struct.c" -DDGRAFT_REPLICA_PLAIN
run_today plain "$(mktemp -dp .)" || die 'the plain names have changed'

build_binary member "$here/programs/0.3.0/disk_member.c"
run_today member n9 add save report || grep -q 'undefined symbol: dgraft_' err || die 'a member fails in another way'

raftctl key new cluster.key >/dev/null
build_binary client "$here/clients/0.2.0/every_kv_call.c"
found 1 "$today/bin" --key cluster.key --spares 0
run_today client "$(servers 1)" cluster.key || die 'a client of kv.h fails'
stop TERM 1
echo "binaries of the release work with today's library, or do not find their functions"
