#!/bin/bash
# A sealed cluster of three on loopback, as an operator would meet it: keys are made, nodes and clients with the right one
# work together, and whoever has none or another gets no answer, and is counted.
#
#   sealed_session.sh RAFTCTL RAFTD [raftd's options]
set -u
# shellcheck source=tests/unit/tools/session.sh
. "$(dirname "$0")/session.sh"
shift 2
options="--key cluster.key --election-timeout 1000 $*"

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
    start $node
done
! grep -q 'there is no key' log.? || die 'sealed, and warned all the same'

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
says out 'UNSEALED, not sealed, and this cluster has a key'
says out 'KEY, sealed with another key'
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
start 3
healthy

# The cluster gets another key under load, without an outage: nodes open with both, seal with the new one, and forget the
# old one. The second step restarts them. No write fails, and writes get through after each node's turn.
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

# give FILE restart|reload
give() {
    cat "$1" >cluster.key
    for node in 1 2 3; do
        if [ "$2" = restart ]; then
            stop $node
            start $node
        else
            eval "kill -HUP \$pid$node"
        fi
        healthy
        : >beats
        await test -s beats
    done
}

: >failed
write client.key &
writer=$!
give both reload
give swapped restart
touch enough
wait $writer
DGRAFT_KEY=next.key
write next.key &
writer=$!
give other.key reload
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

for node in 1 2 3; do
    stop $node
done
echo "a new key, and no write failed"
