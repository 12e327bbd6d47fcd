#!/bin/bash
# A sealed cluster of three on loopback, as an operator would meet it: keys are made, nodes and clients with the right one
# work together, and whoever has none or another gets no answer, and is counted.
#
#   sealed_session.sh RAFTCTL RAFTD [raftd's options]
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
shift 2
raftd_options="--key cluster.key $*"

expect 0 "$raftctl" key new cluster.key
says out 'raftd DIR --key'
expect 0 "$raftctl" key client cluster.key client.key
expect 0 "$raftctl" key new other.key
[ "$(stat -c %a cluster.key client.key | sort -u)" = 600 ] || die 'others may read a key'
expect 1 "$raftctl" key new cluster.key
says err 'never overwritten'
cp cluster.key open.key
chmod 644 open.key

format_three sealed
for node in 1 2 3; do
    start $node --election-timeout 1000
done
! grep -q 'there is no key' n?.err || die 'sealed, and warned all the same'

DGRAFT_KEY=client.key
export DGRAFT_KEY
dd if=/dev/urandom of=large bs=1024 count=1024 2>/dev/null
expect 0 "$raftctl" put greeting hello
expect 0 "$raftctl" put large @large
expect 0 "$raftctl" get large
cmp -s out large || die 'a value of 1 MiB came back changed'
expect 0 "$raftctl" get --key cluster.key greeting
[ "$(cat out)" = hello ] || die 'another value'

# Who has no key, or another, is not answered.
expect 1 "$raftctl" get --key other.key --timeout 1 greeting
says err 'no answer'
DGRAFT_KEY=
expect 1 "$raftctl" get --timeout 1 greeting
says err 'no answer'
DGRAFT_KEY=client.key
expect 1 "$raftctl" get --key open.key greeting
says err 'chmod 600'
healthy
says out 'UNSEALED, not encrypted, and this cluster has a key'
says out 'KEY, encrypted with another key'
! grep -q 'no key protects' out || die 'status warns of a sealed cluster'

# A node needs the cluster's key, and one that only its owner can read.
expect 0 "$raftctl" format n4 --cluster alone --node 1 --members "1=$(at 4)"
expect 1 "$raftd" n4 --key client.key
says err "needs the cluster's"
expect 1 "$raftd" n4 --key open.key
says err 'chmod 600'
expect 1 "$raftd" n4 --key large
says err 'not a key file'

# The commands that are printed for a new node have the cluster's key, or a place for it.
expect 0 "$raftctl" format n5 --node 5 --join "$(at 1)"
says out "raftd n5 --listen HOST:PORT --key CLUSTERKEY"
expect 0 "$raftctl" format n6 --node 6 --join "$(at 1)" --key cluster.key
says out "raftd n6 --listen HOST:PORT --key cluster.key"
until_fails "raftd DIR --listen $(at 6) --key cluster.key" "$raftctl" member add "6=$(at 6)" --key cluster.key
stop 3
until_says 'made replaced' "$raftctl" format replaced --node 3 --replace "$(at 1)"
says out "raftd replaced --listen $(at 3) --key CLUSTERKEY"
stop 1
stop 2

rm -r n1 n2 n3
format_three steady
start_steadily 1 2 3

# The cluster gets another key under load, without an outage: nodes open with both, seal with the new one, and forget the
# old one. The second step restarts them. No write fails, and writes get through after each node's restart.
# A reload costs no election and no datagram.
expect 0 "$raftctl" key client other.key next.key
cp cluster.key old.key
cat old.key other.key >both
cat other.key old.key >swapped

# write KEY: writes until there is a file `enough`.
write() {
    rm -f enough
    while [ ! -e enough ]; do
        if unhurried put --key "$1" beat x >/dev/null 2>>failed; then echo >>beats; else echo "a write failed" >>failed; fi
    done
}

await_write() {
    : >beats
    await test -s beats
}

# note_disturbances FILE: stores each node's term and its counts of refused datagrams. A pause can cause repeated ones.
note_disturbances() {
    healthy --json
    jq -ce '[.servers[].status | {node, term, refused: (.refused | del(.REPEATED))}] | sort | select(length == 3)' \
        out >"$1" || die 'the status lacks a node'
}

# reload_with FILE WORD: gives each node these keys while it runs. It confirms them with this word.
reload_with() {
    cat "$1" >cluster.key
    note_disturbances before
    for node in 1 2 3; do
        kill -HUP "${pids[node]}"
        logs $node "from now on, and accepts $2"
        healthy
        await_write
    done
    note_disturbances after
    cmp -s before after || die "the reload of $1 has disturbed the cluster: $(cat before after)"
}

# restart_with FILE: a leader that is stopped would stay for a third of its long election timeout, so none is.
restart_with() {
    cat "$1" >cluster.key
    for node in 1 2 3; do
        expect 0 "$raftctl" transfer $((node % 3 + 1))
        stop $node
        raftd_options="$raftd_options $steady" start $node
        healthy
        await_write
    done
}

: >failed
write client.key &
writer=$!
reload_with both '.*, too'
restart_with swapped
touch enough
wait $writer
DGRAFT_KEY=next.key
write next.key &
writer=$!
reload_with other.key 'no other'
touch enough
wait $writer
[ ! -s failed ] || die "while the key was changed: $(head -n 1 failed)"
expect 0 "$raftctl" key show other.key
name=$(cut -d ' ' -f 1 out)
count_new_keys() {
    "$raftctl" status --json | tr -d ' \n' | grep -o "\"keys\":\[\"$name\"\]" | wc -l
}
until_says '^3$' count_new_keys
expect 1 "$raftctl" get --key client.key --timeout 1 greeting
says err 'no answer'

stop 2
stop 3
kill -INT "${pids[1]}" # with a second signal, the leader does not wait for a successor
kill "${pids[1]}" 2>/dev/null
reap 1 0
echo "a new key, and no write failed"
