#!/bin/bash
# tcp.sh RELEASE TODAY direct|relayed: kv.h and raftctl of both versions reach a raftd of either by TCP, with a key.
# They are given only the follower, which has the other version than the leader. With `relayed`, the leader has no TCP
# port. waiting.sh checks callers.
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
done

start_member() { # N SCHEME
    raftd=${prefixes[$1]}/bin/raftd start "$1" --listen "$2$(at "$1")" --key cluster.key --spares 0
}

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

leaders_scheme=udp+tcp://
[ "$3" = direct ] || leaders_scheme=''
for leader in 1 2; do
    start_member $leader "$leaders_scheme"
    start_member $((3 - leader)) udp+tcp://
    for prefix in "${prefixes[@]}"; do
        patiently raftctl transfer $leader
        use_clients "$prefix" "tcp://$(at $((3 - leader)))" >out
    done
    check_and_stop TERM 1 2
done
echo "by TCP, $3, kv.h and raftctl of both versions work with leaders of both"
