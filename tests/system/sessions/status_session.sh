#!/bin/bash
# What `raftctl status` says of a cluster of three while an operator does things to it. One rule holds all the time: when it
# says "healthy", every member applies the next write without anybody's help.
#
#   status_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--check-invariants --election-timeout 200'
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

# have_applied MEMBERS
have_applied() {
    [ "$(applied | awk -v entry="$entry" '$1 >= entry' | wc -l)" -ge "$1" ]
}

# well MEMBERS: waits for "healthy", and holds status to its word.
well() {
    until_says '^healthy' "$raftctl" status
    write
    await have_applied "$1"
}

format_three demo
for node in 1 2 3; do
    start $node
done
well 3

# A node that stands still, and one that comes back with much to fetch.
suspend_processes "${pids[3]}"
until_says 'node 3 .*does not answer.*stop no other voter' "$raftctl" status
expect 1 "$raftctl" status
healthy --node 2
until_fails 'node 3 .*does not answer' timeout 50 "$raftctl" status --node 3 --wait --timeout 0.3 # its default is 60 s
expect 2 "$raftctl" status --node 0
until_says 'node 3 is silent' "$raftctl" status --node 1
until_says 'node 3 is silent' "$raftctl" status --node 2
logs 2 'node 3 at .* has been silent'
(sleep 1.2 && kill -CONT "${pids[3]}") &
healthy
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
healthy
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
until_says '^healthy\|older copy.*--replace' "$raftctl" status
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
