#!/bin/bash
# Compare-and-set in raftctl and in kv.h, in a cluster with a key: before and after the upgrade, while leaders are killed,
# and in the files afterwards.
#
#   kv_session.sh RAFTCTL RAFTD KV_USER
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
kv_user=$3
raftd_options='--spares 0 --key cluster.key'
export DGRAFT_KEY=cluster.key

# change CODE COMMAND...
change() {
    expect "$1" "$raftctl" "${@:2}"
}

has_risen() {
    change 0 get counter --default 0 && [ "$(cat out)" -ge $((${first:=$(cat out)} + 3)) ] && return
    kill -0 "$user" || die 'kv_user has ended'
    return 1
}

# counts_on: waits until the counter has risen by three.
counts_on() {
    local first=''
    await has_risen
}

find_leader() {
    until_says '"leader": *[1-3]' "$raftctl" status --json
    leader=$(grep -o '"leader": *[1-3]' out | head -n 1 | tr -dc 1-3)
}

expect 0 "$raftctl" key new cluster.key
format_at_version_1 "$raftctl" demo 3
for node in 1 2 3; do begin $node; done
for node in 1 2 3; do ready $node; done
DGRAFT_SERVERS="$(at 1) $(at 2)"$'\n'"$(at 3)"
change 1 put lock early --if-absent
says err 'not done: .*raftctl upgrade'
until_says 'uses version 2' "$raftctl" upgrade

"$kv_user" "$DGRAFT_SERVERS" cluster.key >counts 2>user.err &
user=$!
counts_on
find_leader
stop KILL "$leader"
counts_on
start "$leader"
healthy
change 0 snapshot # from here on, only snapshots have the first outcomes
for node in 1 2 3; do stop KILL $node; done
for node in 1 2 3; do start $node; done
counts_on
touch end
wait "$user" || die 'kv_user has failed'
read -r commands counter <counts
change 0 get counter
[ "$(cat out)" = "$counter" ] || die "the counter was raised $counter times"
until_says "\"commands\": *$((commands + 1))," "$raftctl" status --json # each once, and the CANCEL of "early"

change 0 put lock first-owner --if-absent
change 3 put lock thief --if-absent
says err 'condition failed'
change 3 put lock thief --if-value first
change 3 put missing thief --if-value ''
change 3 delete lock --if-value thief
change 0 put lock second-owner --if-value first-owner
change 0 put empty '' --if-absent
change 0 delete empty --if-value ''
change 3 delete empty --if-value ''
change 2 put lock thief --if-absent --if-value first-owner
head -c 1048575 /dev/zero >large
change 2 put lock @large --if-value 12
change 3 put lock @large --if-value 1
change 0 put other only-in-this-entry
change 3 put other thief --if-absent
change 0 put last 1
healthy
find_leader
for node in 1 2 3; do stop $node; done

expect 0 "$raftctl" verify n1 n2 n3
expect 0 "$raftctl" log "n$leader" --prefix lock
says out 'IF ABSENT: put lock (5 bytes)'
! grep 'PUT\|DELETE' out || die 'a condition looks like a write'
expect 0 "$raftctl" log "n$leader" --prefix lock --kind put-if --json
says out '"put_if_value".*"second-owner".*"expected": *"first-owner"'
! grep early out || die 'a condition entered the log before the upgrade'
expect 0 "$raftctl" list --files "n$leader" --json
says out second-owner
! grep thief out || die 'a failed condition has changed a key'

# Without the damaged entry, the condition after it would hold.
grep -Habo only-in-this-entry "n$leader"/log-* | while IFS=: read -r segment offset _; do
    printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc status=none
done
expect 0 "$raftctl" format saved --cluster saved --node 1 --members "1=$(at 4)" --accept-loss --from "n$leader"
says out 'commands with a condition are left out.*: 1 in all'
expect 0 "$raftctl" list --files saved --json
says out second-owner
says out '"last"'
! grep thief out || die 'the rescue has applied a failed condition'
