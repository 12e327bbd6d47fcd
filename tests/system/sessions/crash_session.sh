#!/bin/bash
# A command crashes `apply`: the next start and `raftctl inspect` name it, and both ways out work.
#
#   crash_session.sh RAFTCTL RAFTD CRASHING_PROGRAM
set -u
program=$3
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--election-timeout 50'
ulimit -c 0

# names DIRECTORY ENTRY TIMES
names() {
    expect 0 "$raftctl" inspect --json --quiet "$1"
    says out "\"verdict\":\"healthy\".*\"interrupted_apply\":{\"first\":$2,\"last\":$2,\"times\":$3,"
}

names_nothing() {
    expect 0 "$raftctl" inspect --json --quiet "$1"
    ! grep -q interrupted_apply out || die "inspect names an entry in $1"
}

# The second crash names the command.
expect 134 "$program" abort r one two poison
entry=$(sed -n 's/^poisoned at //p' err)
names_nothing r
expect 134 "$program" abort r
names r "$entry" 1
expect 0 "$raftctl" inspect r
says out "^note: .* entry $entry\\."
tail -n 1 out | grep -q 'nothing to do$' || die 'one end changes the verdict'
expect 134 "$program" abort r
grep -A 9 "applying entry $entry\\..*harmless" err | grep -q '^poisoned' || die 'the entry is not named before it is applied'
names r "$entry" 2
expect 0 "$raftctl" inspect --quiet r
says out "^r: healthy: .* 2 times .* entry $entry\\..*raftctl restore .*--to $((entry - 1))"

expect 0 "$program" restore restored r $((entry - 1))
expect 0 "$program" abort restored three
says out '^3$'
names_nothing restored
expect 0 "$program" fixed r after
says err "2 times .* entry $entry\\."
says out '^4$'
names_nothing r

# A command that is being applied is not reported. Here it is in the middle of a batch.
expect 134 "$program" abort r
"$program" hang r >r.out 2>r.err &
until_says '^poisoned' cat r.err
! grep -q 'applying entr' r.err || die 'an entry is named after it was applied'
names_nothing r
kill -9 $!
wait $! 2>/dev/null
names r "$entry" 1

# The same with node.h.
expect 0 "$raftctl" format n1 --cluster crash --node 1 --members "1=$(at 1)"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)
start 1
mkdir files
for number in {10..49}; do echo "$number" >"files/$number"; done
expect 0 "$raftctl" load files
stop 1
expect 0 "$raftctl" log n1 --kind put
entry=$(awk '/ PUT / && ++puts == 30 { print $1 }' out)
expect 134 "$program" node n1 "$entry"
expect 134 "$program" node n1 "$entry"
names n1 "$entry" 1
expect 134 "$program" node n1 "$entry"
says err '^warning: the process last ended .* applying entr'
names n1 "$entry" 2
expect 0 "$raftctl" inspect --quiet n1
says out "--from DIR --to $((entry - 1))"
expect 0 "$raftctl" format n2 --cluster again --node 1 --members "1=$(at 2)" --from n1 --to $((entry - 1))
expect 0 "$raftctl" list --files n2
[ "$(wc -l <out)" -eq 29 ] || die 'the restored directory does not have the 29 keys before the entry'
start 1
logs 1 "warning: .* 2 times .* entry $entry\\..*--to $((entry - 1))"
until_says 49 "$raftctl" get files/49
stop 1
names_nothing n1
echo "a command that crashes apply: as expected"
