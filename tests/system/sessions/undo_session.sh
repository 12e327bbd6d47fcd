#!/bin/bash
# Undoing a mistake: the keys at an earlier entry are exported, imported and restored, and backups are compared.
# Then come the restores that cannot succeed.
#
#   undo_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--spares 0 --snapshot-every 0'
two="1=$(at 1),2=$(at 2)"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

# restore CODE DIR NODE OPTION...
restore() {
    expect "$1" "$raftctl" format "$2" --node "$3" --from n1 --cluster again --members "$two" "${@:4}"
}

expect 0 "$raftctl" format n1 --cluster old --node 1 --members "1=$(at 1)"
start 1
cat >good.json <<'END'
{"key":"empty","value":""}
{"key":"price","value":"good"}
{"key_hex":"ff00","value_hex":"00ff"}
END
{ seq -f '{"key":"price","value":"%g"}' 20 && cat good.json; } | unhurried load --json - >out 2>err || die 'no import'
expect 0 "$raftctl" backup nightly
expect 0 "$raftctl" put price good
index=$(grep -o 'entry [0-9]*' out | cut -d ' ' -f 2)
time=$(date -u +%FT%T.%NZ)
expect 0 "$raftctl" put price bad
expect 0 "$raftctl" delete empty
expect 0 "$raftctl" backup later

for point in "$index" "$time"; do
    expect 0 "$raftctl" list --json --files n1 --to "$point"
    cmp -s out good.json || die "other keys at $point"
done
expect 1 "$raftctl" list --files later --to "$index"
says err 'only to entry [0-9]* (2'
expect 1 "$raftctl" list --files n1 --to 9999
expect 2 "$raftctl" list --to "$index"
gzip -k nightly
restore 0 new1 1 --to "$index" --backup nightly.gz
restore 0 new2 2 --to "$index"
expect 0 "$raftctl" verify new1 new2
expect 0 "$raftctl" list --json --files new2
cmp -s out good.json || die 'other keys were restored'
restore 0 other2 2 --to $((index - 1))
expect 2 "$raftctl" verify new1 other2

# A bad line keeps the lines before it from being stored.
{ cat good.json && echo '{"key":"half'; } >bad.json
expect 1 "$raftctl" load --json bad.json
says err 'bad.json, line 4'
expect 1 "$raftctl" load --json --check good.json
says out '2 differ'
expect 0 "$raftctl" load --json good.json
expect 0 "$raftctl" load --json --check good.json
stop 1

expect 0 "$raftctl" verify --json nightly n1
says out backup_matches
expect 0 "$raftctl" verify nightly later
says out 'a backup could not be compared'

# The same script makes another cluster with the same id, and the same entry has another time there.
mv n1 first
expect 0 "$raftctl" format n1 --cluster old --node 1 --members "1=$(at 1)"
start 1
seq -f '{"key":"%g","value":""}' 40 | unhurried load --json - >out 2>err || die 'no import'
stop 1
expect 1 "$raftctl" verify --json nightly n1
says out backup_differs
expect 1 "$raftctl" list --files n1 --backup nightly

# Restores of both to the same entry are different clusters.
restore 0 twin 1 --to "$index"
expect 2 "$raftctl" verify new2/snapshot-* twin
says out 'name the directories of one cluster'

# Points that the files lack, and files of two clusters. Each refusal names the cause, and its remedy is followed.
mv n1 second
raftd_options+=' --keep-log 24h'
alone=(--node 1 --cluster demo --members "1=$(at 1)")
declare -A indexes times

# write VALUE: stores a price, and notes its index and a time at which it holds.
write() {
    expect 0 "$raftctl" put price "$1"
    indexes[$1]=$(grep -o 'entry [0-9]*' out | cut -d ' ' -f 2)
    times[$1]=$(date -u +%FT%T.%NZ)
}

# refused CODE WORDS SOURCE OPTION...
refused() {
    expect "$1" "$raftctl" restore none "${alone[@]}" --from "${@:3}"
    says err "$2"
}

# gives VALUE SOURCE OPTION...
gives() {
    rm -rf trial
    expect 0 "$raftctl" restore trial "${alone[@]}" --from "${@:2}"
    mv err warnings
    expect 0 "$raftctl" list --json --files trial
    says out "\"$1\""
}

has_snapshot_after() {
    [ "$("$raftctl" inspect n1 --json | jq 'select(.type == "summary").snapshot')" -ge "$1" ]
}

unborn=$(date -u +%FT%T.%NZ)
expect 0 "$raftctl" format n1 "${alone[@]}"
start 1
write a
expect 0 "$raftctl" backup a.backup
write b && write c
expect 0 "$raftctl" backup c.backup
write d
stop 1

refused 1 'before the cluster of n1 began.*; choose a later time' n1 --to "$unborn"
refused 1 'holds one state and no log; use the directory' c.backup --backup a.backup --to "${indexes[b]}"
gives b n1 --to "${indexes[b]}"
refused 1 'has no log; use the directory .* this backup as --backup' a.backup --to "${indexes[b]}"
refused 2 'are missing; use the directory .* this backup as --backup.* --accept-loss' a.backup --to "${times[b]}"
gives b n1 --backup a.backup --to "${times[b]}"
gives a a.backup --to "${times[b]}" --accept-loss
refused 2 'ends before the backup.*; use that backup by itself' a.backup --backup c.backup
refused 1 'n1 is a log, not a backup' a.backup --backup n1
expect 2 "$raftctl" restore n1 "${alone[@]}" --from a.backup
says err 'move it aside'

mv n1 old
expect 0 "$raftctl" restore n1 "${alone[@]}" --from old --to "${indexes[b]}"
between=$(date -u +%FT%T.%NZ)
gives b n1 --to "$between"
says warnings 'the state that it was restored with'
gives d old --to "$between"
refused 1 'belongs to an earlier cluster' n1 --to "${times[a]}"

start 1
write e
expect 0 "$raftctl" backup e.backup
write f && write g
expect 0 "$raftctl" backup g.backup
expect 0 "$raftctl" snapshot
await has_snapshot_after "${indexes[g]}"
stop 1

for point in "${indexes[c]}" "${times[c]}"; do
    refused 1 'belongs to an earlier cluster.*; use a directory of the earlier cluster' n1 --to "$point"
    refused 1 'a.backup is a backup of an earlier cluster.*; that point is older' n1 --backup a.backup --to "$point"
    gives c old --backup a.backup --to "$point"
done
refused 1 'that point is older than both' n1 --backup c.backup --to "${times[a]}"
gives a old --backup a.backup --to "${times[a]}"
for point in "${indexes[f]}" "${times[f]}"; do
    refused 1 'a.backup is a backup of an earlier cluster.*between that restore and' n1 --backup a.backup --to "$point"
    gives g n1 --to "$(grep -o '[0-9]*$' err)"
    refused 1 'is too new; give --backup a backup' n1 --backup g.backup --to "$point"
    refused 1 'no state to apply it to; give --backup a backup' n1 --to "$point"
    gives g n1 --to "$(grep -o '[0-9]*$' err)"
    gives f n1 --backup e.backup --to "$point"
    [ ! -s warnings ] || die "a restore to $point warns: $(cat warnings)"
done
refused 1 'e.backup is a backup of cluster .*, or leave out --backup' old --backup e.backup --to "${indexes[f]}"
refused 1 'a cluster that was restored from this one' old --to "${indexes[f]}"

expect 0 "$raftctl" help snapshot
tr -s ' \n' ' ' <out | grep -q 'acts only on these' || die 'the help promises snapshots on all members'
