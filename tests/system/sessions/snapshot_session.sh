#!/bin/bash
# Snapshots in a cluster of three on loopback, as an operator sees them: logs are compacted; who was away for too long, and who
# joins, is sent a snapshot; all end up with the same keys. A put that somebody recorded does nothing when it comes again, to
# whatever leader, also after all have started anew. And the flight record of each node is replayed as it was.
#
#   snapshot_session.sh RAFTCTL RAFTD RECORDED_PUT
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
recorded_put=$3
raftd_options='--check-invariants --election-timeout 200 --snapshot-every 40 --snapshot-tail 5'

format_three demo
for node in 1 2 3; do
    start $node --record n$node/flight
done

# put N: as many commands, each under a key of its own.
put() {
    rm -rf files && mkdir files || die "no room for files"
    number=0
    while [ $number -lt "$1" ]; do
        number=$((number + 1))
        echo "value $number" >files/$number
    done
    expect 0 "$raftctl" load files
}

send_recorded() {
    for node in 1 2 3; do
        cat recorded >"/dev/udp/$host/$((7000 + node))" || die "no datagram left"
    done
    "$raftctl" status --json
}

# put_again: what was recorded arrives at every node again, until the leader has counted it, and changes nothing.
put_again() {
    until_says '"repeated": *[1-9]' send_recorded
    expect 0 "$raftctl" get recorded
    [ "$(cat out)" = second ] || die "a recorded put took effect again: $(cat out)"
}
expect 0 "$recorded_put" "$DGRAFT_SERVERS" recorded recorded first
expect 0 "$raftctl" put recorded second
expect 0 "$raftctl" transfer
put_again

# One node is away; the others go on until their logs no longer reach back to it.
expect 0 "$raftctl" put before away
stop KILL 3
put 300
for node in 1 2; do
    until_says 'snapshot holds all up to entry [2-9][0-9][0-9] ' "$raftctl" status --node $node
    # A leader keeps the log for a node that has answered within the last election timeout.
    until_says '"compacted": *[1-9][0-9][0-9]' "$raftctl" status --json --node $node
    await test ! -e n$node/log-0000000000000001
done
expect 0 "$raftctl" put after away

# It comes back, is sent a snapshot, and has every key.
start 3 --record n3/flight
until_says '3 of 3 reachable' "$raftctl" status
logs 3 'installed the snapshot that arrived'
until_says 'INSTALL seq=' "$raftctl" replay n3/flight --print actions # SIGKILL loses the newest events
healthy

# Their directories are compared while they run and write, several times.
rm -rf files && mkdir files || die "no room for files"
for number in $(seq 400); do
    echo "$number" >files/more$number
done
unhurried load files >load.out 2>&1 </dev/null &
load=$!
for time in 1 2 3 4 5; do
    expect 0 "$raftctl" verify n1 n2 n3
    says out 'sound: 3 directories'
done
wait $load || die "the load beside raftctl verify"
expect 0 "$raftctl" verify --json n1 n2 n3
[ "$(grep -c '"type":"replica"' out)" -eq 3 ] || die "not three replicas"
tail -n 1 out | grep -q '"type":"summary","verdict":"sound"' || die "no summary"

# A start begins with the snapshot, and what the log holds besides. SIGKILL may come before an older one is deleted.
for node in 1 2 3; do
    stop KILL $node
done
expect 0 "$raftctl" verify n1 n2 n3
says out 'sound: 3 directories'
# The logs no longer say who the members are: the snapshots do.
[ ! -e n1/log-0000000000000001 ] && [ ! -e n2/log-0000000000000001 ] || die "the logs still begin with the first entry"
expect 0 "$raftctl" verify n1 n2
! grep -q 'who the members are' out || die "verify does not read the members of a snapshot"
expect 2 "$raftctl" verify n1 n1
says out 'impossible: .* both of node 1'
cp -r n2 rotten
: >rotten/state # in the log, a snapshot may hold what is lost
expect 1 "$raftctl" verify n1 rotten n3
says out 'DAMAGE'
says out 'findings: '
[ -z "$(LC_ALL=C tr -d '\n\040-\176' <out)" ] || die "verify prints control bytes"
for node in 1 2 3; do
    expect 0 "$raftctl" inspect n$node
    says out 'snapshots ([12])'
    start $node --record n$node/flight
done
put_again
expect 0 "$raftctl" get before
says out away
expect 0 "$raftctl" get after
says out away

# Who joins is sent one, too: it has the keys that no log tells of any more.
# Silent servers are waited for together: one after the other, these would take longer than $patience.
silent=$(seq -s , -f "$host:%g" 7010 7071)
until_says 'made n4' timeout "$patience" "$raftctl" format n4 --node 4 --join "$silent,$(at 1)"
start 4 --listen "$(at 4)" --record n4/flight
expect 0 "$raftctl" member add "4=$(at 4)"
says out 'node 4 is a voter'
logs 4 'installed the snapshot that arrived'

# One may be asked for, also among silent servers.
snapshot_after_put() {
    unhurried put newer value >/dev/null || return 2
    timeout "$patience" "$raftctl" snapshot "$@"
}
until_says 'is begun' snapshot_after_put --timeout "$patience" --servers "$(at 1)"
[ "$got" -eq 0 ] || die "snapshot ends with $got"
until_fails 'is begun' snapshot_after_put --timeout 2 --servers "$silent,$(at 1)"
expect 2 "$raftctl" snapshot nonsense
healthy

# All have the same keys.
count_hashes() {
    "$raftctl" status --json | grep -o '"hash": *"[0-9a-f]*"' | sort | uniq -c
}
until_says '^ *4 ' count_hashes

expect 0 "$raftctl" list --json
mv out listed

# What the cores did is what they were recorded to do, through every start, compaction and snapshot.
for node in 1 2 3 4; do
    stop $node
done

# Each directory holds what its node did, though some puts stand in the log more than once.
for node in 1 2 3 4; do
    expect 0 "$raftctl" list --json --files n$node
    cmp -s listed out || die "the files of node $node hold other keys than the cluster"
done
expect 0 "$raftctl" list --files "$(find n1 -name 'snapshot-*')" files/1
says out 'files/100'

# Snapshots are read by themselves, too, and compared; what is no part of a log is named.
for file in n?/snapshot-*; do
    expect 0 "$raftctl" inspect "$file"
    says out "members 1=$(at 1)"
    says out 'healthy: a whole snapshot, which holds all up to entry'
done
expect 0 "$raftctl" verify n1/snapshot-* n2 n3 n4
cp n1/snapshot-* copy
printf x | dd of=copy bs=1 seek=5000 conv=notrunc 2>/dev/null
expect 1 "$raftctl" inspect copy
says out 'the snapshot is damaged'
head -c 5000 copy >snapshot.part
expect 0 "$raftctl" inspect snapshot.part
says out 'that is not finished'
expect 1 "$raftctl" inspect n1/flight
says out 'a flight record: .raftctl replay'

for node in 1 2 3 4; do
    expect 0 "$raftctl" replay n$node/flight --print actions
    tail -n 1 out | grep -q '^equal: ' || die "node $node: $(tail -n 1 out)"
    grep -q '^damage' out && die "node $node: a record is damaged"
    cat out >>all
done
says all '-> COMPACT position.index='
says all '-> SEND to=. SNAPSHOT_CHUNK '
for node in 3 4; do
    expect 0 "$raftctl" replay n$node/flight --print actions
    says out 'SNAPSHOT_STORE snapshot'
    says out 'INSTALL seq='
done
echo "as an operator wants it"
