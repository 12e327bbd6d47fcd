#!/bin/bash
# upgrade.sh RELEASE TODAY first|last [sealed|survey]: three nodes of a release are upgraded one by one while clients of
# both versions write, the leader first or last. In between, with versions mixed, disks are lost and replaced, and a fourth
# member joins. Every write succeeds, and is there at the end. No node refuses a frame. With `sealed`, there is a key, and
# one of the three writers uses TCP.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
# shellcheck source=tests/delivery/compat/writers.sh
source "$here/writers.sh"
old=$(realpath "$1")/bin new=$(realpath "$2")/bin order=$3
# Under this load a busy machine may delay a node by more than the usual election timeout, again and again.
options=(--snapshot-every 200 --snapshot-tail 20 --election-timeout 1000)
PATH=$new:$PATH
cd "$work"
if [ "${4:-}" = sealed ]; then
    "$old/raftctl" key new cluster.key >/dev/null
    "$old/raftctl" key client cluster.key client.key >/dev/null
    export DGRAFT_KEY=$work/client.key
    options+=(--key cluster.key)
    listens_by=udp+tcp://
fi
[ "${4:-}" != survey ] || options+=(--carrier survey)

upgrade() { # N
    check_and_stop TERM "$1"
    start_version "$1" "$new" "${options[@]}"
    patiently settled "$old"
    patiently settled "$new"
}

# The last node's disk is lost while it is of the old version, then that of a new one. Later a fourth node has to be upgraded, too.
newcomers() {
    local node bin asks round
    for round in "${nodes[2]} $old $new" "${nodes[0]} $new $old"; do
        read -r node bin asks <<<"$round"
        check_and_stop KILL "$node"
        rm -rf "n$node" flight*
        patiently "$bin/raftctl" format "n$node" --node "$node" --replace "$DGRAFT_SERVERS"
        start_version "$node" "$bin" "${options[@]}"
        patiently settled "$asks"
    done
    patiently "$old/raftctl" format n4 --node 4 --join "$DGRAFT_SERVERS"
    start_version 4 "$old" "${options[@]}"
    patiently "$new/raftctl" member add 4=127.83.0.4:7001
    DGRAFT_SERVERS+=,127.83.0.4:7001
    nodes+=(4)
}

found 3 "$old" "${options[@]}"
patiently settled "$old"
start_writers "$old" "$new"

leader=$(jq '.servers[0].status.leader' settled)
mapfile -t nodes < <(seq 3 | grep -vx "$leader")
if [ "$order" = first ]; then nodes=("$leader" "${nodes[@]}"); else nodes+=("$leader"); fi
upgrade "${nodes[0]}"
newcomers
for node in "${nodes[@]:1}"; do upgrade "$node"; done
check_writes "$new"
patiently settled "$new"
check_and_stop TERM "${!pids[@]}"
"$new/raftctl" verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
echo "$(find [abc]-* -type f | wc -l) writes during the upgrade, the leader $order${4:+, $4}: all there"
