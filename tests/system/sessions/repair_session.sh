#!/bin/bash
# A cluster of three on loopback whose disks give back other bytes than they were given, as an operator sees it: entries are
# damaged on two nodes at once, on each other ones, also those that say who the members are; a segment is lost, and the newest
# snapshot. All come back by themselves, with the same keys.
#
#   repair_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--check-invariants --election-timeout 200'

# same: every key is there, whoever is asked; and the three directories say the same.
same() {
    expect 0 "$raftctl" get first
    healthy
    says out '3 of 3 reachable'
    for node in 1 2 3; do
        for number in 1 57 120; do
            DGRAFT_SERVERS=$(at $node) expect 0 "$raftctl" get "files/$number"
            grep -q "value $number" out || die "node $node has another value of $number"
        done
    done
}

# damage NODE OFFSET BYTES: other bytes, as a disk may give them, in the segment that was written up to there.
damage() {
    for file in "n$1"/log-*; do
        if [ "$(dd if="$file" bs=1 skip="$2" count=64 2>/dev/null | tr -d '\0' | wc -c)" -gt 0 ]; then
            head -c "$3" /dev/zero | tr '\0' 'U' | dd of="$file" bs=1 seek="$2" conv=notrunc 2>/dev/null || die "dd $file"
            return
        fi
    done
    die "node $1 has no segment written up to $2"
}

# damage_value NODE NUMBER: damages the newest copy of that value. A fixed offset may miss all entries that still count.
damage_value() {
    place=$(grep -Habo "value $2\$" "n$1"/log-* | tail -n 1 | cut -d: -f1,2)
    [ -n "$place" ] || die "node $1 has no value $2 in its log"
    head -c 512 /dev/zero | tr '\0' 'U' | dd of="${place%:*}" bs=1 seek="${place#*:}" conv=notrunc 2>/dev/null ||
        die "dd $place"
}

# repaired N: its log says what was damaged, and that it is not any more.
repaired() {
    logs "$1" 'are damaged: the other members are asked'
    logs "$1" 'opened again: nothing is damaged'
    : >"n$1.err"
}

format_three demo
for node in 1 2 3; do
    start $node
done
mkdir files || exit 1
for number in $(seq 120); do
    { echo "value $number" && head -c 3000 /dev/zero | tr '\0' x; } >"files/$number"
done
expect 0 "$raftctl" put first x
expect 0 "$raftctl" load files
same

# Two nodes at once, at places that the third and each other still hold: the members' entry on one of them.
stop 1
stop 2
damage 1 4300 200
damage 1 60000 4096
damage 2 120000 4096
begin 1
begin 2
ready 1
ready 2
same
repaired 1
repaired 2

# All three at once, each at another place.
for node in 1 2 3; do
    stop $node
done
damage_value 1 55
damage_value 2 62
damage_value 3 68
for node in 1 2 3; do
    begin $node
done
for node in 1 2 3; do
    ready $node
done
same
for node in 1 2 3; do
    repaired $node
done
expect 0 "$raftctl" put last y

# A snapshot rots whose log is compacted: the leader's takes its place.
expect 0 "$raftctl" snapshot
until_says '^snapshot-0' ls n3
expect 0 "$raftctl" put newest z
stop 3
for file in n3/snapshot-0*; do
    printf 'rot' | dd of="$file" bs=1 seek=9000 conv=notrunc 2>/dev/null
done
begin 3
ready 3
same
logs 3 'the snapshot is damaged'

# A node loses `state`, and with it what it had promised. While nobody can be elected without it, it is recovering; then the
# leader adds it again.
stop 2
stop 3
rm n3/state
"$raftctl" inspect --quiet n3 >out 2>err && die "inspect finds nothing"
grep -q 'lost its term, vote or log tail' out || die "inspect does not say that node 3 is recovering"
begin 3
ready 3
until_fails 'no leader: 2 of 3 reachable; start node 2 (.*; node 3 is recovering' "$raftctl" status
begin 2
ready 2
same
logs 3 'this node has lost its term, vote or log tail'

# The newest segment that node 2 writes loses its header: what was in it is forgotten, and had again.
stop 2
newest=$(for file in n2/log-*; do [ "$(dd if="$file" bs=4 skip=1024 count=1 2>/dev/null | tr -d '\0')" ] && echo "$file"; done | tail -n 1)
printf 'rot' | dd of="$newest" bs=1 seek=20 conv=notrunc 2>/dev/null
begin 2
ready 2
same
logs 2 'this node has lost its term, vote or log tail'

# A cluster's only voter is refused in the same place, again and again, and nothing is changed.
for node in 1 2 3; do
    stop $node
done
"$raftctl" format n4 --cluster alone --node 4 --members "4=$(at 1)" >out || die "format 4"
begin 4
ready 4
DGRAFT_SERVERS=$(at 1) expect 0 "$raftctl" put first x
stop 4
for what in state segment; do
    cp -r n4 sound
    case $what in
    state) rm n4/state ;;
    segment) printf 'rot' | dd of=n4/log-0000000000000002 bs=1 seek=20 conv=notrunc 2>/dev/null ;;
    esac
    cp -r n4 before
    for again in 1 2; do
        "$raftd" n4 >out 2>err && die "the only voter starts without its $what ($again)"
        grep -q 'This node is the only voter' err || die "node 4 does not say why"
    done
    diff -r before n4 >out || die "node 4 was changed"
    rm -r n4 before
    mv sound n4
done
begin 4
ready 4
echo "repair_session: three disks damaged, two that forgot, nothing lost"
