#!/bin/bash
# shared.sh RELEASE TODAY: programs that were built with a release's shared library run unchanged with today's, and their
# objects link with today's archive. Clients of kv.h of each version work with the raftd of the other.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
library=libdgraft_shared.so.0
tests=$release/tree/tests/delivery/shared_library
cd "$work"

# tests/delivery/shared_library/run compares the library with interface.txt, so that file must keep the release's lines.
if grep -vFxf "$here/../shared_library/interface.txt" "$tests/interface.txt"; then
    echo '^ promised, and no longer in tests/delivery/shared_library/interface.txt' && exit 1
fi

# build NAME SOURCE [OPTION...]: with the release's headers. NAME needs the shared library; NAME-static has today's archive.
build() {
    gcc -std=c11 -D_GNU_SOURCE -I"$release/include" "${@:3}" -c "$2" -o "$1.o"
    gcc "$1.o" "$release/lib/$library" -o "$1"
    link_with "$today" "$1.o" "$1-static"
}

# run_with PREFIX PROGRAM ARGUMENT...
run_with() {
    LD_LIBRARY_PATH=$1/lib timeout 300 "./$2" "${@:3}" || { echo "$2 fails with the library in $1" && exit 1; }
}

build sized "$tests/every_struct.c"
build plain "$tests/every_struct.c" -DDGRAFT_REPLICA_PLAIN
client=$here/clients/0.2.0/every_kv_call.c
build client "$client"
compile "$today" "$client" recompiled.o
link_with "$today" recompiled.o recompiled
for program in sized plain sized-static; do run_with "$today" $program "$(mktemp -dp .)"; done

"$release/bin/raftctl" key new cluster.key >/dev/null
"$release/bin/raftctl" key client cluster.key client.key >/dev/null
DGRAFT_SERVERS=$(servers 1)
for server in "$release" "$today"; do
    found 1 "$server/bin" --key cluster.key --spares 0
    patiently "$server/bin/raftctl" upgrade 2 --key client.key
    run_with "$release" client "$DGRAFT_SERVERS" client.key
    for program in client client-static recompiled; do run_with "$today" $program "$DGRAFT_SERVERS" client.key; done
    stop TERM 1
    rm -rf n1 flight1
done
echo "programs of replica.h and kv.h run with today's library, and clients with both servers"
