#!/bin/bash
# Files as people send them: compressed, in archives, on standard input, and cut short. And arguments with control
# characters, which no message may repeat.
#
#   packed_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--election-timeout 50 --spares 0'
mkdir tmp mail
export TMPDIR=$PWD/tmp DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

expect 0 "$raftctl" format n1 --cluster packed --node 1 --members "1=$(at 1)"
start 1
expect 0 "$raftctl" put in-the-middle value
stop 1
start 1
expect 0 "$raftctl" put last value
expect 0 "$raftctl" backup nightly
stop 1

# A backup, in each form and for each command.
expect 0 gzip -k nightly
expect 0 zstd -q nightly
expect 0 tar -czf nightly.tgz nightly
for file in nightly.gz nightly.zst nightly.tgz; do
    expect 0 "$raftctl" inspect --quiet "$file"
    says out "^$file.*: healthy"
    expect 0 "$raftctl" list --files "$file"
    says out in-the-middle
    head -c -3 "$file" >short
    expect 1 "$raftctl" inspect --quiet short
    says out '^short: incomplete'
    expect 1 "$raftctl" list --files short
    says err 'short: incomplete'
done
"$raftctl" format new --from - --cluster again --node 1 --members "1=$(at 1)" < <(cat nightly.zst) >out 2>err
says out '^2 keys'
expect 0 "$raftctl" inspect <(cat nightly)
head -c -3 nightly | gzip >short
expect 1 "$raftctl" inspect --json short
says out '"path":"short","verdict":"damaged",.*"incomplete":true'

# A backup on a pipe that delivers its magic number in pieces; and the same with a wrong checksum.
for pack in cat gzip zstd xz bzip2; do
    $pack <nightly >whole
    { head -c 1 whole && sleep 0.1 && tail -c +2 whole; } | "$raftctl" list --files - >out 2>err
    says out in-the-middle
    [ $pack != cat ] || continue
    { head -c -4 whole && printf wro && tail -c 1 whole; } >bad
    zstd <bad >bad.zst
    for command in inspect log 'verify n1' replay decode 'list --files' 'list --files n1 --backup' \
        "format never --cluster again --node 1 --members 1=$(at 1) --from"; do
        for file in bad bad.zst; do
            # shellcheck disable=SC2086 # several words
            ! "$raftctl" $command $file >out 2>&1 || die "$command accepts a wrong checksum of $pack"
            says out 'damaged in transit'
        done
    done
done

# A segment that the restart has shortened is healthy beside the next one; no part of a segment or of `state` is.
for file in n1/log-*; do
    expect 0 "$raftctl" inspect --quiet "$file"
done
for file in "$(grep -l in-the-middle n1/log-*)" n1/state; do
    for bytes in 0 100 4096 4200 $(($(wc -c <"$file") - 1)); do
        head -c "$bytes" "$file" >"mail/${file##*/}"
        expect 1 "$raftctl" inspect --quiet "mail/${file##*/}"
        says out ': incomplete'
    done
done
segment=$(grep -l in-the-middle n1/log-*)
head -c -1 "$segment" | gzip >short
expect 1 "$raftctl" log short
says err incomplete
tar -czf n1.tgz n1
expect 0 "$raftctl" log n1.tgz
says out in-the-middle

# Several nodes in nested folders.
mkdir -p var/lib
for node in 1 2; do
    expect 0 "$raftctl" format "var/lib/n$node" --cluster two --node "$node" --members "1=$(at 1),2=$(at 2)"
done
tar -cSf - ./var | zstd -q >nodes.tzst
expect 0 "$raftctl" inspect --quiet nodes.tzst
says out '^nodes.tzst/var/lib/n1: healthy'
says out '^nodes.tzst/var/lib/n2: healthy'
expect 0 "$raftctl" verify nodes.tzst
expect 1 "$raftctl" list --files nodes.tzst
says err '^  nodes.tzst/var/lib/n2$'
expect 0 "$raftctl" list --files nodes.tzst/var/lib/n2/

# Nothing is left, however the process ends. The write returns only when most of it was read.
mkfifo pipe
"$raftctl" inspect - <pipe >out 2>err &
exec 3>pipe
head -c 1000000 /dev/zero >&3
kill -9 $!
wait $! 2>/dev/null
[ -z "$(ls -A tmp)" ] || die "temporary files were left"
TMPDIR=$PWD/missing expect 1 "$raftctl" inspect nightly.gz
says out 'set TMPDIR'

odd=$'\e[2J\a\r\xc2\x9b\x9b'
for command in inspect list decode replay bench "$raftd"; do
    for argument in "--$odd" "-$odd" "--help=$odd"; do
        if [ "$command" = "$raftd" ]; then
            expect 2 "$raftd" "$argument"
        else
            expect 2 "$raftctl" "$command" "$argument"
        fi
        [ "$(cat out err | LC_ALL=C tr -d '\n -~' | wc -c)" -eq 0 ] || die "$command repeats a control character"
    done
done
echo "packed files: as expected"
