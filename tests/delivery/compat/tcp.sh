#!/bin/bash
# tcp.sh RELEASE TODAY: kv.h and raftctl of both versions reach a raftd of either by TCP, with a key. They are given only
# the follower, which has the other version than the leader. waiting.sh checks callers.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
prefixes=([1]=$release [2]=$today) # of the members
PATH=$today/bin:$PATH
cd "$work"

compile "$release" "$here/clients/0.2.0/every_kv_call.c" client.o
gcc client.o "$release/lib/libdgraft_shared.so.0" -o client
raftctl key new cluster.key >/dev/null
raftctl key client cluster.key client.key >/dev/null
export DGRAFT_KEY=client.key
DGRAFT_SERVERS=$(servers 1 2)
for node in 1 2; do
    "$release/bin/raftctl" format n$node --cluster compat --node $node --members "$(members 2)" >format.out
    raftd=${prefixes[node]}/bin/raftd start $node --listen "udp+tcp://$(at $node)" --key cluster.key --spares 0
done
patiently raftctl upgrade 2

# use_clients PREFIX SERVERS
use_clients() {
    local raftctl=$1/bin/raftctl options=(--servers "$2" --timeout 60)
    LD_LIBRARY_PATH=$1/lib ./client "$2" client.key || die "kv.h of $1 fails at $2"

    head -c 200001 /dev/urandom >value # takes several items of the stream
    "$raftctl" load value "${options[@]}"
    "$raftctl" load --check value "${options[@]}"
    "$raftctl" backup backup "${options[@]}"
    [ "$(raftctl list --files backup)" = value ] || die "the backup that $1 has fetched lacks the key"
    rm backup
    "$raftctl" delete value "${options[@]}"
    patiently "$raftctl" status --servers "$2"
}

for leader in 1 2; do
    for prefix in "${prefixes[@]}"; do
        patiently raftctl transfer $leader
        use_clients "$prefix" "tcp://$(at $((3 - leader)))" >out
    done
done
stop TERM 1 2
echo 'by TCP, kv.h and raftctl of both versions work with leaders of both'
