#!/bin/bash
# `raftctl format --from` names what its source may lack, and initial members with different keys refuse each other.
#
#   origin_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--spares 0 --snapshot-every 0'
two="1=$(at 1),2=$(at 2)"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

# found CODE DIR NODE SOURCE [OPTION...]
found() {
    expect "$1" "$raftctl" format "$2" --node "$3" --from "$4" --cluster again --members "$two" "${@:5}"
}

# spoil TEXT FILE: changes a byte of the last place with this text.
spoil() {
    printf X | dd of="$2" bs=1 seek="$(grep -abo "$1" "$2" | tail -n 1 | cut -d : -f 1)" conv=notrunc status=none
}

for n in 1 2; do expect 0 "$raftctl" format "n$n" --cluster old --node "$n" --members "$two/learner"; done
start 1
for i in 1 2 3; do expect 0 "$raftctl" put "key$i" "$(yes "value $i." | head -c 2000)"; done
expect 0 "$raftctl" put revoked secret
expect 0 "$raftctl" backup first
expect 0 "$raftctl" delete revoked
expect 0 "$raftctl" backup second
stop 1
mv n1 voter
mv n2 learner

found 2 new 1 learner
says err 'accept-loss'
[ ! -e new ] || die "a directory was made all the same"
found 0 of-learner 1 learner --accept-loss
says out 'may be missing'

# The same keys give the same fingerprint, and other keys another one.
found 0 n1 1 voter
grep -q missing out && die "the only voter lacks nothing"
found 0 n2 2 second
cmp -s n1/origin.mark n2/origin.mark || die "the same keys have two fingerprints"
rm -r n1
found 0 n1 1 second
found 0 of-first 2 first

# Two backups that end at the same entry give the same cluster id: then only this file differs.
expect 0 "$raftctl" verify n1 n2
cp of-first/origin.mark n2/
expect 2 "$raftctl" verify n1 n2
says out 'different data'
start 1
start 2
for n in 1 2; do until_says 'different data' cat "n$n.err"; done
until_says 'exchange nothing' "$raftctl" status --servers "$(at 1),$(at 2)"
stop 1
stop 2

# After a crash, damage in the last write looks like a write that never finished.
expect 0 "$raftctl" format n3 --cluster old --node 3 --members "3=$(at 3)"
start 3
healthy --servers "$(at 3)"
suspend_processes "${pids[3]}" && cp n3/state earlier-state && kill -CONT "${pids[3]}"
expect 0 "$raftctl" put key "last value" --servers "$(at 3)"
stop KILL 3
cp earlier-state n3/state # the crash comes before the node is idle for a heartbeat, and marks its log as complete
found 0 whole 1 n3
grep -q missing out && die "a crash alone loses nothing"
segment=$(grep -al 'last value' n3/log-*)
dd if=/dev/zero of="$segment" bs=1 seek="$(grep -abo 'last value' "$segment" | cut -d : -f 1)" count=8192 conv=notrunc status=none
found 2 torn 1 n3
found 0 torn 1 n3 --accept-loss
says out 'may be missing'

# A part of the snapshot is damaged, and so is a `delete` that it holds.
spoil 'value 2\.' voter/snapshot-*
spoil revoked "$(grep -al revoked voter/log-* | tail -n 1)"
found 0 saved 1 voter --accept-loss
says out '1 entry .* deleted keys may be back'
echo ok
