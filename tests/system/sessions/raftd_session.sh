#!/bin/bash
# A cluster of one on loopback, from format to damage, as an operator would meet it: what is printed where, exit codes, one
# process for one directory, a clean end, a start after SIGKILL, and what inspect says before, meanwhile and afterwards.
#
#   raftd_session.sh RAFTCTL RAFTD
set -u
captures=$(cd "$(dirname "$0")/../../fuzz/corpus/capture" && pwd)
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--check-invariants --election-timeout 50'

expect 0 "$raftctl" format n1 --cluster session --node 1 --members "1=$(at 1)"
says out 'cluster id'
says out "$(at 1)"
says out 'raftd n1'
start 1
[ "$(cat n1.out)" = "raftd: node 1 of cluster session ready on $(at 1)" ] || die "not the line it is to print"
logs 1 '^20..-..-..T..:..:..\....Z node 1 raftd: warning: there is no key'

DGRAFT_SERVERS=$(at 1)
export DGRAFT_SERVERS
dd if=/dev/urandom of=large bs=1024 count=1024 2>/dev/null
: >empty
expect 0 "$raftctl" put greeting hello
expect 0 "$raftctl" put large @large
expect 0 "$raftctl" put empty @empty
longest=$(head -c 4096 /dev/zero | tr '\0' k)
expect 0 "$raftctl" put "$longest" @large
expect 0 "$raftctl" delete "$longest"
expect 0 "$raftctl" put "$(printf 'odd\033[2Jkey')" x
expect 0 "$raftctl" put gone x
expect 0 "$raftctl" delete gone
expect 2 "$raftctl" put greeting
says err 'no value'
expect 0 "$raftctl" put nothing -
kill -HUP "${pids[1]}"
expect 0 "$raftctl" get greeting
[ "$(cat out)" = hello ] || die "another value"
expect 0 "$raftctl" get large
cmp -s out large || die "a value of 1 MiB came back changed"
expect 0 "$raftctl" get empty
[ ! -s out ] || die "an empty value is not"
expect 1 "$raftctl" get gone
expect 0 "$raftctl" get gone --default 'another text'
[ "$(cat out)" = 'another text' ] || die 'the default was not written'
expect 0 "$raftctl" get greeting --default 'another text'
[ "$(cat out)" != 'another text' ] || die 'the default was written, although there is a value'
expect 1 "$raftctl" get gone --default 'another text' --servers "$(at 9)" --timeout 0.3
[ ! -s out ] || die 'the default was written, although no server answered'
healthy
healthy --json

# Keys are listed in order, printed safely, and come back as they were.
expect 0 "$raftctl" list
printf 'empty\ngreeting\nlarge\nnothing\nodd\\x1b[2Jkey\n' | cmp -s - out || die "not the keys that there are"
expect 0 "$raftctl" list --sizes l
printf '1048576\tlarge\n' | cmp -s - out || die "not the size of a value"
expect 0 "$raftctl" list --null odd
printf 'odd\033[2Jkey\0' | cmp -s - out || die "--null does not write a key as it is"
expect 0 "$raftctl" list --json gr
[ "$(cat out)" = '{"key":"greeting","value":"hello"}' ] || die "not the key and its value"
expect 0 "$raftctl" list --json large
[ "$(wc -c <out)" -gt 1048576 ] || die "a value of 1 MiB is not listed"
expect 0 "$raftctl" list nowhere
[ ! -s out ] || die "keys that there are not"

# Every command ends silently if the reader of its output has ended.
open_broken_pipe
for command in list status 'inspect n1' 'verify n1 n1' 'get greeting' 'member list' --help; do
    # shellcheck disable=SC2086 # they are several
    unhurried $command 2>err >&3
    got=$?
    [ $got -eq 141 ] && [ ! -s err ] || die "$command: exit code $got, or a message, when nobody reads"
done
exec 3>&-

# Where a file is named, - is standard input or output.
expect 0 "$raftctl" get --output - greeting
[ "$(cat out)" = hello ] && [ ! -e - ] || die "not on standard output"
"$raftctl" decode "$captures/votes.pcap" >file 2>err || die "a capture cannot be decoded"
cat "$captures/votes.pcap" | "$raftctl" decode - >out 2>err
cmp -s file out || die "a capture from a pipe is decoded differently"

# One process for one directory; one socket for one address.
expect 1 "$raftd" n1
says err 'n1'
[ ! -s out ] || die "the second raftd says that it is ready"
expect 0 "$raftctl" format n2 --cluster other --node 1 --members "1=$(at 1)"
expect 1 "$raftd" n2
says err 'in use'
expect 1 "$raftctl" format n1 --cluster session --node 1 --members "1=$(at 1)"
says err "a node's directory already"

# narrow: tables and findings fit a terminal, except for the verdict and for rows with a time or a whole key.
narrow() {
    sed '$d; /^records/,/^$/d; /[0-9]Z$/d' out | awk 'length($0) > 80 { print; found = 1 } END { exit found }' >bad || die "wider than 80: $(head -n 1 bad)"
}

# Inspect reads while the node runs.
expect 0 "$raftctl" inspect n1
says out ', running'
narrow
says out 'PUT greeting (5 bytes)'
says out 'PUT large (1048576 bytes)'
says out 'DELETE gone'
says out 'OPEN, for 600 s unused'
says out 'CLOSE 4'
says out 'PUT odd\\x1b\[2Jkey (1 byte)'
says out "1=$(at 1)"
[ -z "$(LC_ALL=C tr -d '\n\040-\176' <out)" ] || die "inspect prints control bytes"
tail -n 1 out | grep -q '^n1: healthy: ' || die "the last line is no verdict"
"$raftctl" inspect --follow --records --seconds 1h n1 >followed 2>follow.err &
follower=$!
await grep -q keep followed
expect 0 "$raftctl" put followed yes
await grep -q 'PUT followed (3 bytes)' followed
kill -INT $follower
wait $follower || die "--follow does not end well at SIGINT"
grep -q greeting followed && die "--follow shows what was written before"
tail -n 1 followed | grep -q '^n1: followed; [0-9]* batch' || die "the last line of --follow says nothing"
expect 1 "$raftctl" inspect --follow --seconds 1 nowhere
expect 0 "$raftctl" inspect --quiet n1
[ "$(wc -l <out)" -eq 1 ] || die "--quiet is not one line"
expect 0 "$raftctl" inspect --json n1
grep -v '^{"type":"[a-z_]*","path":"n1.*}$' out >bad && die "a line of --json is no object: $(head -n 1 bad)"
tail -n 1 out | grep -q '"type":"summary".*"verdict":"healthy"' || die "the last object is no summary"
expect 0 "$raftctl" inspect --no-records n1
grep -q greeting out && die "--no-records shows records"
expect 0 "$raftctl" inspect --payload hex n1
says out '^    0000020  68 65 6c 6c 6f  *hello$'
expect 0 "$raftctl" inspect --payload text n1
says out 'greetinghello$'
expect 0 "$raftctl" inspect --payload json n1
says out '{"command":"put","key":"greeting","value":"hello"}$'
says out '{"command":"delete","key":"gone"}$'
expect 0 "$raftctl" inspect --json --payload json n1
says out '"payload":{"command":"put","key":"greeting","value":"hello"}'
expect 0 "$raftctl" inspect --json --payload hex n1
says out '"payload":"[0-9a-f]*6772656574696e6768656c6c6f"'
expect 0 "$raftctl" inspect --from 5 --to 5 n1
[ "$(grep -c 'PUT' out)" -eq 1 ] || die "--from 5 --to 5 shows not one record"

stop 1
[ "$(wc -l <n1.out)" -eq 1 ] || die "more than one line on standard output"
expect 0 "$raftctl" inspect n1
says out 'not running'
start 1
expect 0 "$raftctl" get greeting
expect 0 "$raftctl" put after restart
stop KILL 1
expect 0 "$raftctl" inspect n1
start 1
expect 0 "$raftctl" get after
[ "$(cat out)" = restart ] || die "what was acknowledged before SIGKILL is not there"
expect 0 "$raftctl" get large
cmp -s out large || die "1 MiB changed after SIGKILL"
stop INT 1

# One byte of what was acknowledged is damaged: said by name, never served, never cut.
victim=$(grep -l -a greeting n1/log-* | head -n 1)
offset=$(grep -a -b -o greeting "$victim" | head -n 1 | cut -d : -f 1)
printf G | dd of="$victim" bs=1 seek="$offset" conv=notrunc 2>/dev/null
expect 1 "$raftctl" inspect n1
says out 'DAMAGE'
says out 'do: check the disk and start the node: it fetches'
narrow
tail -n 1 out | grep -q '^n1: damaged: .*cannot be read; .*no other voter has what is missing: keep the directory' || die "the last line is no verdict with a remedy"
expect 1 "$raftctl" inspect "$victim"
expect 1 "$raftctl" list --files n1
says err 'cannot be read: this is the state before it'
expect 1 "$raftctl" inspect --json --quiet n1
says out '"verdict":"damaged"'
says out '"refused":true'
cat n1/* >before
expect 1 "$raftd" n1
says err "$(basename "$victim")"
[ ! -s out ] || die "raftd is ready on a damaged log"
cat n1/* | cmp - before || die "a directory that is refused was changed"
expect 1 "$raftctl" inspect nowhere
says out 'unreadable'
expect 1 "$raftctl" inspect large

# A limit on the size of files is an error like others, not a signal that ends the node without a word.
expect 0 "$raftctl" format n9 --cluster limited --node 9 --members "9=$(at 9)"
(ulimit -f 100 && exec "$raftd" n9 >limited 2>&1 </dev/null) &
until_says 'LimitFSIZE=' cat limited
kill $!
wait $! || die "a node that may write no more does not end cleanly"
expect 0 "$raftctl" format n8 --cluster limited --node 8 --members "8=$(at 8)"
has_started_or_ended() { [ -s n8.out ] || ! kill -0 "$1" 2>/dev/null; }
for limit in 7 8 9 10 11; do
    : >n8.out
    (ulimit -n $limit && exec "$raftd" n8 >n8.out 2>err </dev/null) &
    await has_started_or_ended $!
    [ ! -s n8.out ] || kill -9 $!
    wait $! 2>/dev/null
    grep 'raftd: .*open files' err
done >limited
says limited moved
! grep -v 'LimitNOFILE=' limited || die "a limit on open files is not named"
echo "a session from format to damage: as expected"
