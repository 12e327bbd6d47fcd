#!/bin/bash
# history.sh RELEASE TODAY [OPTION...]: runs tests/system/cluster/replica_history.py on members that are upgraded from a release.
# RELEASE and TODAY are folders that dgraft was installed into; the options are that script's.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cluster=$here/../../system/cluster
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CPATH=$here/../../..
compile "$1" "$cluster/history_member.c" "$work/old.o"
link_with "$1" "$work/old.o" "$work/old"
compile "$2" "$cluster/history_member.c" "$work/new.o"
link_with "$2" "$work/new.o" "$work/new"
gcc -std=c11 -D_GNU_SOURCE "$cluster"/relay_{main,tun,udp,ways}.c -o "$work/relay"
"$cluster/replica_history.py" "$work/new" --old "$work/old" --relay "$work/relay" --raftctl "$2/bin/raftctl" "${@:3}"
