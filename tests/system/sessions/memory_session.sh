#!/bin/bash
# raftd with little memory. A follower that removes keys to load a snapshot, which it then does not install, goes on
# with all keys. Under `ulimit -v` and `ulimit -d`, the default bound refuses values before the memory runs out.
#
#   memory_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--election-timeout 1000 --spares 0 --store-mib 2 --snapshot-every 0 --snapshot-tail 1'

mkdir data large
for number in $(seq 15); do
    yes "value $number." | head -c 100000 >"data/$number"
done
format_three demo
start 1
start 2
start 3 --scrub 100000
until_says 'node [12] leads' sh -c "'$raftctl' transfer 1; '$raftctl' status"
expect 0 "$raftctl" load data
until_says 'value 9\.' grep -rahom 1 'value 9\.' n3
expect 0 "$raftctl" put key value
healthy
for node in 1 2; do
    expect 0 "$raftctl" snapshot --servers "$(at $node)"
    until_says 'snapshot.*is stored' cat "n$node.err"
done

# The others have this entry only in their snapshots.
file=$(grep -al 'value 5\.' n3/log-* | head -n 1)
offset=$(grep -abo 'value 5\.' "$file" | sed -n 50p | cut -d : -f 1)
printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
until_says 'rebuilding its state' cat n3.err
expect 0 "$raftctl" put another value
until_says 'node 3 leads' sh -c "'$raftctl' transfer 3; '$raftctl' status"
expect 0 "$raftctl" load --check data
for node in 1 2 3; do
    stop $node
done

# A sanitizer maps more than any such limit allows.
(ulimit -v 110000 && "$raftd" --version) >/dev/null 2>&1 || exit 0
raftd_options='--spares 0'
(cd large && seq 110 | xargs truncate -s 1000000)
for limit in -v -d; do
    rm -rf n4
    expect 0 "$raftctl" format n4 --cluster demo --node 4 --members "4=$(at 4)"
    printf '#!/bin/bash\nulimit -s 8192; ulimit %s 110000; exec "%s" "$@"\n' "$limit" "$2" >limited
    chmod +x limited
    raftd=./limited start 4
    capture "$raftctl" load large --servers "$(at 4)"
    says err 'the store is full'
    until_says 'leads' "$raftctl" status --servers "$(at 4)"
    grep -q MEMORY out && die "there is no room for the messages of one client"
    expect 0 "$raftctl" list --servers "$(at 4)"
    [ "$(wc -l <out)" -ge 15 ] || die "under ulimit $limit the bound is needlessly low"
    stop 4
done
