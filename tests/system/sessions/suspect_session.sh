#!/bin/bash
# A file whose state may be wrong is reported, and is restored only with --accept-suspect. The stored backup was made
# with `raftctl backup --force` of version 0.4.0, from a member that was outvoted. It has the keys a and b.
#
#   suspect_session.sh RAFTCTL RAFTD OTHER_PROGRAM
set -u
stored=$(cd "$(dirname "$0")" && pwd)/stored/suspect.backup.gz
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
other=$3
alone=(--cluster again --node 1 --members "1=$(at 1)")

# needs_override PATH: `restore` and `format` refuse it, and take it with the override. The last result stays in `new`.
needs_override() {
    for command in format restore; do
        rm -rf new
        expect 1 "$raftctl" $command new --from "$1" --accept-loss "${alone[@]}"
        says err 'is suspect.*--accept-suspect'
        [ ! -e new ] || die "a directory was made from $1"
        expect 0 "$raftctl" $command new --from "$1" --accept-loss --accept-suspect "${alone[@]}"
        says err 'warning: .* is suspect'
    done
}

# damage_members FILE: changes an address in a snapshot, which leaves its keys intact.
damage_members() {
    printf X | dd of="$1" bs=1 seek="$(grep -abo -m 1 '127\.' "$1" | head -n 1 | cut -d : -f 1)" conv=notrunc 2>/dev/null
}

gzip -dc "$stored" >backup
expect 1 "$raftctl" inspect backup
says out 'is suspect'
expect 1 "$raftctl" inspect --json --quiet "$stored"
says out '"suspect": *true'
expect 0 "$raftctl" list --files backup
[ "$(xargs <out)" = 'a b' ] || die 'the backup has other keys'
says err 'warning: .* is suspect'
needs_override backup

# The new cluster is trusted, until its mark is damaged.
mv new keys
expect 0 "$raftctl" inspect --json --quiet keys
says out '"suspect": *false'
echo damaged >keys/suspect.mark
expect 1 "$raftctl" inspect --quiet keys
says out 'is suspect'
needs_override keys

# The keys that are saved from a damaged snapshot are no better.
damage_members backup
needs_override backup
damage_members keys/snapshot-*
needs_override keys

expect 0 "$raftctl" format data "${alone[@]}"
expect 0 "$other" data "$(at 1)" snapshot
echo damaged >data/suspect.mark
needs_override data
