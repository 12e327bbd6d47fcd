#!/bin/bash
# Nodes that know nobody, over a transport whose connections somebody has to open: one with the smallest id joins, and
# one with the largest; disks are lost, and replaced.
#
#   transport_session.sh RAFTCTL RAFTD TRANSPORT
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options="--carrier $3 --check-invariants --election-timeout 300"

members="2=$(at 2),3=$(at 3),4=$(at 4)"
DGRAFT_SERVERS=$(at 2),$(at 3),$(at 4)
export DGRAFT_SERVERS
for node in 2 3 4; do
    expect 0 "$raftctl" format "n$node" --cluster demo --node "$node" --members "$members"
    start "$node"
done
expect 0 "$raftctl" put key value

for node in 1 5; do
    expect 0 "$raftctl" format "n$node" --node "$node" --join "$(at 3)"
    start "$node" --listen "$(at "$node")"
    expect 0 "$raftctl" member add "$node=$(at "$node")"
    says out "node $node is a voter"
done

for node in 2 1 5; do
    stop KILL "$node"
    rm -rf "n$node"
    until_says "made n$node" "$raftctl" format "n$node" --node "$node" --replace "$(at 3)"
    start "$node" --listen "$(at "$node")"
    until_says "^ *$node .* voter *$" "$raftctl" member list
    healthy
done
until_says 'healthy: .*5 of 5 reachable' "$raftctl" status

# A node that serves clients at an address of its own is found among the servers.
expect 0 "$raftctl" format n6 --node 6 --join "$(at 3)"
start 6 --listen "$(at 6)" --listen-clients "$(at 16)"
until_fails '--listen-clients' "$raftctl" member add "6=$(at 6)"
until_fails 'only clients' "$raftctl" member add "6=$(at 16)"
expect 0 "$raftctl" member add "6=$(at 6)" --servers "$DGRAFT_SERVERS,$(at 16)"
says out 'node 6 is a voter'
echo "whoever knows nobody is found"
