#!/bin/bash
# A backup is of one moment and holds every write that was confirmed before it; a new cluster is made of it.
#
#   backup_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"

no_parts() {
    [ -z "$(find . -name '*.part')" ]
}

# has_begun PID: a backup has begun its file, or has ended.
has_begun() {
    ! no_parts || ! kill -0 "$1" 2>/dev/null
}

expect 2 "$raftctl" backup
expect 2 "$raftctl" backup --servers "$(at 1)" --timeout 1 ''
says err 'name is empty'
expect 1 "$raftctl" backup --servers "$(at 1)" --timeout 1 copy
[ ! -e copy ] && no_parts || die "a file of nothing was left"

# A backup that a signal ends, while no server answers, leaves nothing.
for signal in TERM HUP; do
    "$raftctl" backup --servers "$(at 1)" --timeout "$patience" copy >out 2>err &
    await has_begun $!
    kill -$signal $!
    wait $! 2>/dev/null
    no_parts || die "SIG$signal left an unfinished file"
done

# What is no regular file stays as it is.
mkfifo pipe
mkdir folder
ln -s nothing nowhere
for file in pipe folder nowhere; do
    expect 1 "$raftctl" backup --servers "$(at 1)" --timeout 1 $file
    says err 'not a regular file'
done
[ -p pipe ] && [ -L nowhere ] || die 'a pipe or a link was replaced'
expect 0 "$raftctl" key new secret
printf 'SQLite format 3\0' >database
install -m 644 secret public
for file in secret public database; do
    expect 1 "$raftctl" backup --servers "$(at 1)" --timeout 1 $file
    says err 'which is \(a key file\|an SQLite database\)'
done

format_three backup
for n in 1 2 3; do start $n; done
healthy
dd if=/dev/urandom of=large bs=1000 count=900 2>/dev/null
for i in $(seq 20); do expect 0 "$raftctl" put "key$i" "value $i"; done
expect 0 "$raftctl" put large @large

# While writes go on, it has all that was confirmed, and of two keys that are written in turns never the later one alone.
count=0
while unhurried put first "$((++count))" && unhurried put second "$count"; do :; done >/dev/null 2>&1 &
writer=$!
for i in 1 2 3; do
    expect 0 "$raftctl" put last "$i"
    expect 0 "$raftctl" backup copy
    expect 0 "$raftctl" list --json --files copy
    grep -q "\"key\":\"last\",\"value\":\"$i\"" out || die "write $i, which was confirmed, is missing"
    first=$(sed -n 's/.*"key":"first","value":"\([0-9]*\)".*/\1/p' out)
    second=$(sed -n 's/.*"key":"second","value":"\([0-9]*\)".*/\1/p' out)
    ahead=$((${first:-0} - ${second:-0}))
    [ $ahead = 0 ] || [ $ahead = 1 ] || die "the copy mixes two moments: $first, $second"
done
no_parts || die "an unfinished file was left"
expect 1 "$raftctl" backup /nowhere/copy
kill "$writer"

# Two backups to one file, which a link names. The first one begins while no server answers, and stands still while the
# second one is made.
ln -s copy link
suspend_processes "${pids[1]}" "${pids[2]}" "${pids[3]}"
"$raftctl" backup --timeout "$patience" link >out.first 2>&1 &
first=$!
await has_begun $first
suspend_processes $first
kill -CONT "${pids[1]}" "${pids[2]}" "${pids[3]}"
expect 0 "$raftctl" backup link
kill -CONT $first
wait $first || die "the first backup failed: $(cat out.first)"
[ -L link ] && no_parts || die 'the link was replaced, or a file was left'
chmod 640 copy
expect 0 "$raftctl" backup copy
[ "$(stat -c %a copy)" = 640 ] || die 'the readers of the older backup cannot read the new one'
expect 0 "$raftctl" list --files copy

# Progress is shown only on a terminal.
expect 0 "$raftctl" backup copy
[ ! -s err ] || die 'a backup wrote to standard error'
says out '^copy: 2[2-4] keys, as of entry'

# No server can write a snapshot, and then the first one stalls as well.
mkdir n{1,2,3}/snapshot.new
expect 0 "$raftctl" put last 4
expect 0 "$raftctl" backup copy
expect 0 "$raftctl" list --json --files copy
says out '"key":"last","value":"4"'
rmdir n{1,2,3}/snapshot.new
suspend_processes "${pids[1]}"
expect 0 "$raftctl" backup copy
kill -CONT "${pids[1]}"

# All directories are deleted. The memory of a node that stopped earlier does not replace a later backup.
delete_in_use n3
until_says 'last copy' cat n3.err
expect 0 "$raftctl" put last 5
expect 0 "$raftctl" backup copy
[ ! -s err ] || die 'the last resort was used although a majority runs'
suspend_processes "${pids[1]}" "${pids[2]}"
until_fails 'is kept' "$raftctl" backup copy --timeout 2
kill -CONT "${pids[1]}" "${pids[2]}"
delete_in_use n1 n2
for n in 1 2; do until_says 'last copy' cat n$n.err; done
expect 0 "$raftctl" backup forced --force --timeout 2
expect 3 "$raftctl" backup copy --timeout 2
says err 'from the memory of node [12].*lacks any write'
stop KILL 1 2 3

for n in 1 2 3; do
    expect 0 "$raftctl" format n$n --from copy --cluster again --node $n --members "1=$(at 1),2=$(at 2),3=$(at 3)"
    start $n
done
healthy
expect 0 "$raftctl" get key20
[ "$(cat out)" = 'value 20' ] || die 'a key has another value'
expect 0 "$raftctl" get large
cmp -s out large || die 'the large value came back changed'

# The restored cluster replaces its source. Its columns stay aligned.
cp copy first
expect 0 "$raftctl" backup copy
expect 0 "$raftctl" status
[ "$(head -n 4 out | awk '{print length}' | uniq | wc -l)" = 1 ] || die "the table is ragged: $(cat out)"

# A second restore of one backup gives out higher indexes than the first.
expect 0 "$raftctl" put last 6
token=$(grep -o '[0-9]*$' out)
stop KILL 1 2 3
rm -r n1 n2 n3
expect 0 "$raftctl" restore n1 --from first --cluster twice --node 1 --members "1=$(at 1)"
start 1
expect 0 "$raftctl" put last 7
[ "$(grep -o '[0-9]*$' out)" -gt "$token" ] || die "the index has fallen from $token: $(cat out)"

# A cluster that has lost its disk and begun again does not replace the backup.
stop KILL 1
rm -r n1
expect 0 "$raftctl" format n1 --cluster twice --node 1 --members "1=$(at 1)"
start 1
cp copy kept
expect 1 "$raftctl" backup copy --force
says err 'copy is kept, because it goes up to entry .* restore that file'
cmp -s copy kept && no_parts || die 'the backup was replaced, or a part was left'
echo ok
