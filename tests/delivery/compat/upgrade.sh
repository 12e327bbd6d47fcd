#!/bin/bash
# upgrade.sh RELEASE TODAY first|last [sealed|survey]: three nodes of a release are upgraded one by one while clients of
# both versions write, the leader first or last. In between, with versions mixed, disks are lost and replaced, and a fourth
# member joins; not over survey, where 0.1.0 cannot do that. Every write succeeds, and is there at the end.
#
# RELEASE and TODAY are folders that dgraft was installed into. RELEASE has its version as its name.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin new=$(realpath "$2")/bin order=$3
# Under this load a busy machine may delay a node by more than the usual election timeout, again and again.
options=(--snapshot-every 200 --snapshot-tail 20 --election-timeout 1000)
cd "$work"
if [ "${4:-}" = sealed ]; then
    "$old/raftctl" key new cluster.key >/dev/null
    "$old/raftctl" key client cluster.key client.key >/dev/null
    export DGRAFT_KEY=$work/client.key
    options+=(--key cluster.key)
fi
[ "${4:-}" != survey ] || options+=(--carrier survey)

# write NAME: stores one folder of files after the other until the file `enough` is there, and each time compares an earlier
# one with what is stored.
write() {
    local i file bin
    for ((i = 1; ; i++)); do
        mkdir "$1-$i"
        for file in {1..40}; do echo "$1 $i $file" >"$1-$i/$file"; done
        head -c 100000 "$new/raftctl" >"$1-$i/large"
        bin=$old
        [ $((i % 2)) -eq 0 ] || bin=$new
        if ! { "$bin/raftctl" load "$1-$i" --timeout 60 && "$bin/raftctl" load --check "$1-$((RANDOM % i + 1))" --timeout 60; } >"$1.said" 2>&1; then
            echo "$bin, $1-$i: $(tail -n 3 "$1.said")" >>lost
            return
        fi
        [ ! -e enough ] || return 0
    done
}

upgrade() { # N
    stop TERM "$1"
    start_version "$1" "$new" "${options[@]}"
    patiently settled "$old"
    patiently settled "$new"
}

# The last node's disk is lost while it is of the old version, then that of a new one. Later a fourth node has to be upgraded, too.
newcomers() {
    local node bin asks round
    for round in "${nodes[2]} $old $new" "${nodes[0]} $new $old"; do
        read -r node bin asks <<<"$round"
        stop KILL "$node"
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

# A leader of the new version does not move while members of 0.1.0 would lose it.
stays() {
    local node=${nodes[0]} term
    while true; do
        patiently leads "$node"
        term=$(tail -n 1 patiently.out)
        if ! "$new/raftctl" member move "$node=127.83.0.9:7001" --timeout 60 >moved 2>&1 && grep -q 'upgrade node' moved; then
            return
        fi
        # Only an election meanwhile excuses this, because an old leader moves anybody.
        patiently "$new/raftctl" member move "$node=$(at "$node")"
        patiently leads "$node"
        [ "$(tail -n 1 patiently.out)" -gt "$term" ] || die "node $node leads, and was not kept from moving: $(cat moved)"
    done
}

# leads N: makes it the leader, and prints its term in the last line.
leads() {
    "$new/raftctl" transfer "$1" && "$new/raftctl" status --json >led &&
        jq -e ".servers[].status | select(.node == $1 and .role == \"leader\").term" led
}

found 3 "$old" "${options[@]}"
patiently settled "$old"
writers=()
for name in a b c; do
    write $name &
    writers+=($!)
done

leader=$(jq '.servers[0].status.leader' settled)
mapfile -t nodes < <(seq 3 | grep -vx "$leader")
if [ "$order" = first ]; then nodes=("$leader" "${nodes[@]}"); else nodes+=("$leader"); fi
upgrade "${nodes[0]}"

if [ "${4:-}" != survey ]; then
    [ "${1##*/}" != 0.1.0 ] || stays
    newcomers
fi
for node in "${nodes[@]:1}"; do upgrade "$node"; done
if [ "${4:-}" = sealed ]; then # the others use a cipher by now that a node of 0.1.0 does not know
    stop TERM "${nodes[-1]}"
    go_back "${nodes[-1]}" "$old" "${options[@]}"
    patiently settled "$old"
    patiently settled "$new"
    upgrade "${nodes[-1]}"
fi
touch enough
wait "${writers[@]}"
[ ! -e lost ] || die "$(cat lost)"
"$new/raftctl" load --check [abc]-* --timeout 60 >check 2>&1 || die "$(cat check)"
patiently settled "$new"
stop TERM "${!pids[@]}"
"$new/raftctl" verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
echo "$(find [abc]-* -type f | wc -l) writes during the upgrade, the leader $order${4:+, $4}: all there"
