#!/bin/bash
# What the tools say of a cluster's only voter when a part of its files is lost, and what they save of it.
#
#   loss_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--election-timeout 200 --spares 0 --snapshot-every 0'
alone="1=$(at 1)"

# format_from SOURCE CODE [OPTION...]: makes a new cluster of it, expects this exit code, and leaves what was said.
format_from() {
    source=$1
    code=$2
    shift 2
    rm -rf new
    expect "$code" "$raftctl" format new --from "$source" --cluster again --node 1 --members "$alone" "$@"
}

# fresh: makes x a copy of the good directory.
fresh() {
    rm -rf x
    cp -r good x
}

# newest DIR: the newest segment that holds a batch.
newest() {
    for file in "$1"/log-*; do
        [ "$(dd if="$file" bs=4 skip=1024 count=1 2>/dev/null | tr -d '\0')" ] && echo "$file"
    done | tail -n 1
}

# zeros FILE OFFSET BYTES
zeros() {
    dd if=/dev/zero of="$1" bs=1 seek="$2" count="$3" conv=notrunc 2>/dev/null || die "dd $1"
}

expect 0 "$raftctl" format n1 --cluster solo --node 1 --members "$alone"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)
start 1
head -c 1000000 /dev/zero | tr '\0' x >large
for i in $(seq 4); do expect 0 "$raftctl" put "key$i" @large; done
expect 0 "$raftctl" backup backup
expect 0 "$raftctl" snapshot
until_says snapshot-0 ls n1

# A backup never takes the place of a node's own file.
for name in state lock log-0000000000000002 snapshot-1; do
    expect 1 "$raftctl" backup n1/$name
    says err "node's own file"
done
ln -s n1/state link
expect 1 "$raftctl" backup link
expect 0 "$raftctl" backup state
expect 0 "$raftctl" backup state

# What follows is not in a snapshot.
for i in $(seq 4); do expect 0 "$raftctl" put "late$i" @large; done
expect 0 "$raftctl" put precious 1

# Neither a copy of the running node nor one after SIGKILL lacks anything.
suspend_processes "${pids[1]}" # cp would copy its files at different moments
cp -r n1 running
stop KILL 1
for whole in running n1; do
    expect 0 "$raftctl" list --files $whole
    says out precious
    format_from $whole 0
    grep -q 'lost\|missing' out && die "$whole lacks nothing"
done
start 1
stop 1
mv n1 good

# The newest segment was copied in part, or not at all though the next one was prepared.
for how in short missing; do
    rm -rf x
    cp -r running x
    case $how in
    short) truncate -s 5000 "$(newest x)" ;;
    missing) rm "$(newest x)" ;;
    esac
    expect 1 "$raftctl" list --files x
    says err 'end of the log is lost: confirmed writes after entry'
    format_from x 2
    says err 'accept-loss'
    [ ! -e new ] || die "a directory was made all the same"
    format_from x 0 --accept-loss
    says out 'end of its log is lost: confirmed writes after entry'
    expect 1 "$raftctl" inspect -q x
    says out "the log's end is lost"
done

# Damage in the middle: all other keys are saved.
fresh
first=$(cd x && grep -l -a late1 log-* | head -n 1)
zeros "x/$first" "$(($(grep -a -b -o late1 "x/$first" | head -n 1 | cut -d : -f 1) + 1000))" 100
format_from x 1
says err 'accept-loss'
format_from x 0 --accept-loss
says out '^8 keys'
says out '1 entry cannot be read'
expect 0 "$raftctl" list --files new
says out precious
grep -q late1 out && die "late1 was damaged"
expect 0 "$raftctl" list --files good
says out late1

# A damaged header costs no key, whichever segment has it.
for from in good running; do
    for segment in "$from"/log-*; do
        rm -rf x
        cp -r $from x
        zeros "x/${segment#*/}" 0 100
        format_from x 0 --accept-loss
        says out '^9 keys'
        grep -q 'cannot be read' out && die "$segment has lost entries"
    done
done

# Damage in the snapshot: all its other keys are saved, of the directory and of a backup.
fresh
snapshot=$(ls x/snapshot-*)
zeros "$snapshot" "$(($(grep -a -b -o key2 "$snapshot" | head -n 1 | cut -d : -f 1) + 1000))" 4
cp "$snapshot" rotten
rm x/log-*
for from in x rotten; do
    format_from $from 1
    says err 'accept-loss'
    format_from $from 0 --accept-loss
    says out '3 of its 4 keys'
    says out '^3 keys'
    expect 0 "$raftctl" list --files new
    grep -q key2 out && die "key2 was damaged"
done

# Without a log, the snapshot is saved.
fresh
rm x/log-*
format_from x 1
says err 'accept-loss'
format_from x 0 --accept-loss
says out '^4 keys'
says out 'end of its log is lost'

# A part of `state` is lost, and a start repairs it.
fresh
zeros x/state 0 8192
"$raftctl" inspect -q x >out
grep -q 'do not delete' out && die "inspect says that a start refuses it"
fresh
zeros x/state 8192 8192
"$raftctl" inspect -q x >out
grep -q 'do not delete' out && die "inspect says that a start refuses it"

# `state` of another node: raftd says what to do.
expect 0 "$raftctl" format other --cluster other --node 2 --members "2=$(at 2)"
fresh
cp other/state x/state
expect 1 "$raftd" x
says err 'put each file where it belongs'

# No node has anything to do with a damaged backup.
head -c 4200 backup >damaged
expect 1 "$raftctl" inspect -q damaged
says out 'incomplete: .*copy it again'
format_from damaged 1
grep -q 'accept-loss' err && die "--accept-loss does not help"
format_from damaged 1 --accept-loss
says err 'checksum'
: >empty
echo 'no backup' | gzip >zipped
for wrong in empty zipped; do
    expect 1 "$raftctl" list --files $wrong
    says err 'neither a backup nor'
done

# Nobody writes to a pipe, so nothing may wait for it.
fresh
rm x/state
mkfifo x/state
expect 1 timeout "$patience" "$raftctl" inspect -q x
says out 'not a regular file'
expect 1 timeout "$patience" "$raftctl" list --files x
expect 1 timeout "$patience" "$raftd" x
says err 'not a regular file'
echo "loss_session: nothing is lost without a word"
