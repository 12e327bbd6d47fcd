#!/bin/bash
# Undoing a mistake: the keys at an earlier entry are exported, imported and restored, and backups are compared.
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

# Restored states have no time, so only their keys tell them apart.
restore 0 twin 1 --to "$index"
expect 1 "$raftctl" verify new2/snapshot-* twin
says out 'keys differ'
