#!/bin/bash
# The flight record of a node of one, as an operator would meet it on a bad day: kept through a crash, a kill and a clean end;
# replayed as it was; cut, bent, and somebody else's.
#
#   flight_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--election-timeout 50 --record n1/flight --record-mib 4'
ulimit -c 0

expect 0 "$raftctl" format n1 --cluster session --node 1 --members "1=$(at 1)"
start 1
DGRAFT_SERVERS=$(at 1)
export DGRAFT_SERVERS
expect 0 "$raftctl" put a 1
healthy --json
says out '"flight": {'
says out '"lost": 0'

# It ends as by an assertion, at once after an event: the end is on record all the same.
expect 0 "$raftctl" put b 2
entry=$(sed 's/.*entry //' out)
at_end="\($entry\|$((entry + 1))\)" # the end of its session may still arrive
stop ABRT 1
expect 0 "$raftctl" replay n1/flight --print state
says out '^start 1 of node 1, from event 1 on: 2'
says out 'node 1: leader, term 2'
says out "last $at_end of term 2, durable $at_end, commit $at_end, applied $at_end"
tail -n 1 out | grep -q '^equal: [0-9]* events of 1 start of node 1 replayed' || die "the last line is no verdict"
first=$(sed -n 's/^equal: \([0-9]*\) events.*/\1/p' out)

start 1
expect 0 "$raftctl" put c 3
entry=$(sed 's/.*entry //' out)
until_says "applied \($entry\|$((entry + 1))\)" "$raftctl" replay n1/flight --print state
stop KILL 1
start 1
expect 0 "$raftctl" get c
stop 1
expect 0 "$raftctl" replay n1/flight
says out '^start 1 of node 1'
says out "^start 2 of node 1, from event $((first + 1)) on"
says out '^start 3 of node 1'
says out '^equal: [0-9]* events of 3 starts'

# The same state, whenever one stops there; every event with what follows from it.
expect 0 "$raftctl" replay n1/flight --until "$first" --print state
grep 'hash of the whole state' out >hash
expect 0 "$raftctl" replay n1/flight --until "$first" --print state
grep -qx -F "$(cat hash)" out || die "another state at the second time"
says out "up to event $first as asked"
expect 0 "$raftctl" replay n1/flight --print actions --from 1 --until 3
says out '^ *1  20.*  START term=1 store='
[ "$(grep -c '^ *[0-9]*  20' out)" -eq 3 ] || die "not three events"
expect 0 "$raftctl" replay n1/flight --json --print actions --print state
grep -v '^{"type":"[a-z]*",.*}$' out >bad && die "a line of --json is no object: $(head -n 1 bad)"
says out '^{"type":"event","number":1,"kind":"START",.*"actions":\[\]}$'
says out '"kind":"NOTICE","fields":{"kind":1,"kind_name":"ROLE",.*"after_name":"leader"'
says out '"kind":"WRITE","fields":{"seq":1,'
says out '^{"type":"state",.*"role":"leader"'
tail -n 1 out | grep -q '^{"type":"summary","verdict":"equal",' || die "the last object is no summary"

gzip -1 <n1/flight >flight.gz
expect 0 "$raftctl" replay flight.gz --print actions
says out '^ *1  20..-..-..T..:..:..\.[0-9]*Z  START'
says out 'NOTICE kind=ROLE before=candidate after=leader'
says out 'PROPOSE count=1 kind=COMMAND'
head -c -9 n1/flight >short
expect 1 "$raftctl" replay short
says out 'the file is incomplete'

# A bad day for the record itself.
size=$(wc -c <n1/flight)
head -c $((size / 2)) n1/flight >cut
"$raftctl" replay cut >out 2>err
[ $? -le 1 ] || die "a cut record: exit code beyond 1"
grep -q '^different\|^broken' out && die "a cut record is no difference"
cp n1/flight bent
block=$(od -An -t u4 -j 16 -N 4 n1/flight | tr -d ' ')
printf X | dd of=bent bs=1 seek=$((4096 + block + 600)) conv=notrunc 2>/dev/null
expect 1 "$raftctl" replay bent
says out '^damage: block 1: '
tail -n 1 out | grep -q '^damaged: ' || die "a bent record is not damaged"
echo 'no record' >letter
expect 1 "$raftctl" replay letter
says out '^unreadable: letter is no flight record'
expect 1 "$raftctl" replay nowhere
says out '^unreadable: nowhere: No such file'
expect 1 "$raftd" n1 --record letter
says err 'letter is no flight record'
[ "$(cat letter)" = 'no record' ] || die "what is no record was written over"
expect 1 "$raftd" n1 --record missing/flight
says err 'cannot make the flight record'
expect 0 "$raftctl" inspect n1
echo "a flight record through three starts: as expected"
