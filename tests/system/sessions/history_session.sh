#!/bin/bash
# "Undo a mistake" of docs/backup.md: a cluster under load with snapshots, a backup, a mistake, a second backup, and a
# restore to the second before the mistake.
#
#   history_session.sh RAFTCTL RAFTD
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/sessions/session.sh
. "$here/session.sh"
raftd_options='--spares 0 --keep-log 24h --snapshot-every 2000 --election-timeout 1000'
members="1=$(at 1),2=$(at 2),3=$(at 3)"

# Writes 10 MB, and more entries than the log keeps before a snapshot.
write_much() {
    awk 'BEGIN {while (length(value) < 5000) value = value "xxxxxxxxxx"
        for (i = 0; i < 2000; i++) printf "{\"key\":\"other/%d\",\"value\":\"%s\"}\n", i % 10, value}' >much
    expect 0 "$raftctl" load --json much
    healthy
}

# restore CODE DIR NODE OPTION...
restore() {
    expect "$1" "$raftctl" restore "$2" --node "$3" --cluster again --members "$members" "${@:4}"
}

format_three first
start_steadily 1 2 3 # a follower that is sent a snapshot would have a gap in its history
write_much
expect 0 "$raftctl" backup night.backup
write_much
expect 0 "$raftctl" put price 20
sleep 1
expect 0 "$raftctl" delete price
write_much && write_much && write_much
expect 0 "$raftctl" backup later.backup
until_says 'history of node 1 reaches back to entry 1; kept segments: [3-9]' "$raftctl" status
stop 3 && stop 2 && stop KILL 1
mkdir old && mv n1 n2 n3 old
expect 0 "$raftctl" inspect old/n1 --json
last=$(jq 'select(.history_first == 1).last' out)

expect 0 "$raftctl" log old/n1 --kind delete --json
second=$(jq -r 'select(.key == "price").time' out | cut -c1-19)Z

# Damage in a segment before the backup stops nothing.
printf 'damage' | dd of=old/n1/kept/log-0000000000000002 bs=1 seek=900000 conv=notrunc 2>/dev/null
restore 1 none 1 --from old/n1 --to "$second"
says err 'whose history is damaged'
expect 1 "$raftctl" inspect old/n1 --json
[ -n "$(jq 'select(.history_first > 100).last' out)" ] || die 'the history reaches across the damage'
expect 1 "$raftctl" inspect old/n1
says out 'its history has a gap'
cp -a old/n1 short && rm short/kept/log-000000000000000[12]
restore 1 none 1 --from short --to "$second"
says err 'has the log from entry [0-9]\{4\} .* give --backup a backup'
restore 2 none 1 --from night.backup --backup later.backup
says err 'ends before the backup'
TZ=EST5 restore 1 none 1 --from old/n1 --backup night.backup --to "${second%Z}"
says err 'is in the future'
for node in 1 2 3; do
    TZ=EST5 restore 0 "n$node" "$node" --from old/n1 --backup night.backup --to "$second"
done
says out 'last kept .*Z (local time .* -0500)'
says out "first dropped .*${second%Z}"
is_steady=false
start 1 && start 2 && start 3
expect 0 "$raftctl" get price
says out '^20$'
expect 0 "$raftctl" put price 21
[ "$(grep -o 'entry [0-9]*' out | cut -d' ' -f2)" -gt "$last" ] || die "an index up to $last is used again"
expect 0 "$raftctl" log n1
says err 'from which this one was restored'

# A node that joins knows the cluster by the same fingerprint.
expect 0 "$raftctl" format n4 --node 4 --join "$(at 1)"
start 4 --listen "$(at 4)"
expect 0 "$raftctl" member add "4=$(at 4)"
healthy --json
[ "$(grep -o '"fingerprint": *"[0-9a-f]*"' out | uniq -c | awk '{print $1}')" = 4 ] || die 'the fingerprints differ'
expect 0 "$raftctl" verify n1 n2 n3 n4

unhurried backup - | gzip -1 | "$raftctl" restore piped --from - --skip 1000 --node 1 --cluster piped \
    --members "1=$(at 5)" >out 2>err || die 'a backup is not restored from a pipe'
says out "from index $(($(sed -n 's/.*as of entry \([0-9]*\) .*/\1/p' out) + 1001)) on"
says err 'restore again without --skip'

# Another restore of the same files cannot add a disk of this one.
stop 4 && stop 1 && stop 2 && stop 3
mkdir drill && mv n1 n2 n3 drill
for node in 1 2 3; do
    restore 0 "n$node" "$node" --from old/n1 --backup night.backup --to "$second"
    start "$node"
done
expect 0 "$raftctl" put price 22
start 4 --listen "$(at 4)"
until_fails 'has the data of another cluster' "$raftctl" member add "4=$(at 4)"

# The stored example of `state` 5, and of a kept segment. Its clock was a day ahead for a while.
tar xf "$here/stored/restored.tar.xz"
expect 0 "$raftctl" list --json --files n6 --backup n6.backup --to "$(cat n6.time)"
says out '"second"'
says err 'ahead of the clock by up to 86[34]'
expect 0 "$raftctl" log n6 --since 2020-01-01
says err 'ahead of the clock'
start 6 --listen "$(at 6)"
stop 6

# The stored example of `state` 6: one of two voters, restored by the clock and never started.
tar xf "$here/stored/unbegun.tar.xz"
expect 0 "$raftctl" inspect n7
start 7 --listen "$(at 7)"
until_says '^hello$' "$raftctl" get --local greeting --servers "$(at 7)"
stop 7
