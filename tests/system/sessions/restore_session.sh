#!/bin/bash
# The day after: a cluster under load is copied while it runs, all disks are lost, and the copy is made a cluster that grows
# to three again. Then two of three are lost for good, and the third begins a new one. No key is missing.
#
#   restore_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--election-timeout 500 --snapshot-every 50 --spares 0'

# put_some WORD: keys that must be there later.
put_some() {
    for i in $(seq 40); do expect 0 "$raftctl" put "$1$i" "value $i"; done
    expect 0 "$raftctl" put "$1 large" @large
    expect 0 "$raftctl" put "$1 empty" -
}

# all_there WORD
all_there() {
    for i in 1 17 40; do
        expect 0 "$raftctl" get "$1$i"
        [ "$(cat out)" = "value $i" ] || die "$1$i has another value"
    done
    expect 0 "$raftctl" get "$1 large"
    cmp -s out large || die "$1 large came back changed"
    expect 0 "$raftctl" list "$1"
    [ "$(wc -l <out)" = 42 ] || die "$(wc -l <out) of 42 keys are there"
}

dd if=/dev/urandom of=large bs=1000 count=900 2>/dev/null
format_three drill
for n in 1 2 3; do start $n; done
healthy
put_some first
healthy

# While writes go on, a node's directory is copied: of a cluster of three only when somebody accepts what that may miss.
while "$raftctl" put busy "$RANDOM" >/dev/null 2>&1; do :; done &
alone="1=$(at 1)"
expect 2 "$raftctl" format copy --from n1 --cluster again --node 1 --members "$alone"
says err 'accept-loss'
[ ! -e copy ] || die "a directory was made all the same"
expect 0 "$raftctl" format copy --from n1 --accept-loss --cluster again --node 1 --members "$alone"
says out 'may be missing'
for n in 1 2 3; do stop KILL $n; done
rm -rf n1 n2 n3

mv copy n1
start 1
until_says 'value 1' "$raftctl" get first1
all_there first
for n in 2 3; do
    expect 0 "$raftctl" format n$n --node $n --join "$(at 1)"
    start $n --listen "$(at $n)"
    until_says voter "$raftctl" member add "$n=$(at $n)"
done
put_some second
healthy

# Two of three are gone for good.
for n in 1 2; do stop KILL $n; done
rm -rf n1 n2
until_says 'raftctl restore' "$raftctl" status
stop 3
expect 0 "$raftctl" format new --from n3 --accept-loss --cluster third --node 3 --members "3=$(at 3)"
mv n3 old && mv new n3
start 3
until_says 'value 1' "$raftctl" get first1
all_there first
all_there second

# What cannot be read is refused, and leaves nothing behind.
for wrong in nothing large; do
    expect 1 "$raftctl" format new --from $wrong --cluster x --node 1 --members "$alone"
    [ ! -e new ] || die "a directory was made of $wrong"
done

# Three initial members begin with the same keys, each made by itself. One that begins with others belongs to another
# cluster.
stop 3
rm -rf n3
initial_members="1=$(at 1),2=$(at 2),3=$(at 3)"
for n in 1 2 3; do
    expect 0 "$raftctl" format n$n --from old --accept-loss --cluster again --node $n --members "$initial_members"
    says out 'the same files, changing only'
done
grep 'cluster id' out >same
expect 0 "$raftctl" inspect n3
says out 'healthy: a whole snapshot'
expect 0 "$raftctl" format other --from n1 --accept-loss --cluster again --node 3 --members "$initial_members"
grep 'cluster id' out | cmp -s - same && die 'two states, and one cluster'
for n in 1 2 3; do start $n; done
healthy
all_there first
all_there second
put_some third
expect 0 "$raftctl" format n4 --node 4 --join "$(at 1)"
start 4 --listen "$(at 4)"
until_says voter "$raftctl" member add "4=$(at 4)"
until_says 'healthy.*4 of 4' "$raftctl" status
expect 0 "$raftctl" transfer 4
all_there first
all_there third
echo ok
