#!/bin/bash
# What `raftctl status` says of a cluster of three while an operator does things to it. One rule holds all the time: when it
# says "healthy", every member has applied the next write within ten seconds.
#
#   status_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/unit/tools/session.sh
. "$(dirname "$0")/session.sh"
options='--check-invariants --election-timeout 200'
writes=0

# applied: the entries that each member which answers has applied, one a line, the least first.
applied() {
    "$raftctl" status --json 2>err | grep '^        "applied"' | tr -dc '0-9\n' | sort -n
}

# write [BYTES]: one more value, by the entry `entry`.
write() {
    writes=$((writes + 1))
    head -c "${1:-10}" /dev/zero >value
    expect 0 "$raftctl" put "key$writes" @value
    entry=$(sed 's/.*entry //' out)
}

# well MEMBERS: waits for "healthy", for 20 s, and holds status to its word.
well() {
    until_says '^healthy' "$raftctl" status
    write
    tries=0
    until [ "$(applied | awk -v entry="$entry" '$1 >= entry' | wc -l)" -ge "$1" ]; do
        tries=$((tries + 1))
        [ $tries -lt 100 ] || die "status said 'healthy', and entry $entry is not applied everywhere"
        sleep 0.1
    done
}

format_three demo
for node in 1 2 3; do
    start $node
done
well 3

# A node that stands still, and one that comes back with much to fetch.
suspend_processes "$pid3"
until_says 'node 3 .*does not answer.*stop no other voter' "$raftctl" status
expect 1 "$raftctl" status
expect 0 "$raftctl" status --node 2 --wait --timeout 20
expect 1 timeout 10 "$raftctl" status --node 3 --wait --timeout 0.3
says out 'node 3 .*does not answer'
expect 2 "$raftctl" status --node 0
until_says 'node 3 is silent' "$raftctl" status --node 1
until_says 'node 3 is silent' "$raftctl" status --node 2
says log.2 'node 3 at .* has been silent'
(sleep 1.2 && kill -CONT "$pid3") &
expect 0 "$raftctl" status --wait --timeout 20
well 3
stop 3
for _ in $(seq 30); do
    write 300000
done
start 3
well 3

# A member that was removed and runs on is no fault.
expect 0 "$raftctl" member remove 3
well 2
expect 0 "$raftctl" status
says out 'node 3 is not a member'
expect 0 "$raftctl" member add "3=$(at 3)"
well 3

# An older copy of a directory: it is brought up to date, or status says what is wrong, and the way that it names helps.
expect 0 "$raftctl" transfer 1
stop 3
cp -r n3 copy
start 3
well 3
stop 3
rm -r n3
mv copy n3
start 3
tries=0
until "$raftctl" status >out 2>err || grep -q 'older copy.*--replace' out; do
    tries=$((tries + 1))
    [ $tries -lt 100 ] || die "status does not say what is wrong with node 3"
    sleep 0.1
done
if ! grep -q '^healthy' out; then
    stop 3
    rm -r n3
    until_says 'made n3' "$raftctl" format n3 --node 3 --replace "$DGRAFT_SERVERS"
    start 3 --listen "$(at 3)"
fi
well 3

# No leader: what to start is named; an election is mentioned only while there is one.
stop 2
stop 3
until_says 'no leader.*start one of the nodes 2 .*, 3 ' "$raftctl" status
! grep -q 'election' out || die "an election is mentioned, and nobody can be elected"
start 2
start 3
well 3
echo "status_session: $writes writes, and status was right each time"
