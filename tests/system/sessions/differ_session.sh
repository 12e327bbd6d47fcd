#!/bin/bash
# One of three members has a bug. Every log, `raftctl status` and the metrics name it, and the manual's remedy helps.
#
#   differ_session.sh RAFTCTL RAFTD ODD_RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
odd_raftd=$3
raftd_options='--spares 0'

start_odd() { # N FLAW
    raftd=$odd_raftd raftd_options='' start "$1" "$2" "$(at "$1")"
}

metrics() {
    python3 -c 'import http.client, sys
connection = http.client.HTTPConnection(sys.argv[1])
connection.request("GET", "/metrics")
print(connection.getresponse().read().decode())' "$(at 9)"
}

format_three demo
start 1
start 2
start_odd 3 skips
"$raftctl" serve --http "$(at 9)" >/dev/null 2>serve.err &
for key in a b a; do
    expect 0 "$raftctl" put $key "$RANDOM"
done
before=$(sed 's/.*entry //' out)
until_says "^dgraft_compared_index{node=\"3\"} [1-9]" metrics
healthy
! grep differ out n?.err || die "equal members are reported"

expect 0 "$raftctl" delete b
for node in 1 2 3; do
    until_says 'state of node.*differs.*node 3 is in the minority' cat n$node.err
done
until_fails '^not healthy.*states differ, first in entries .*node 3 is in the minority.*When members differ' "$raftctl" status
last=$(sed -n 's/.*first in entries [0-9]* to \([0-9]*\).*/\1/p' out)
[ "$last" -gt "$before" ] || die "the range ends before the delete"
until_fails '"cause": "state_differs"' "$raftctl" status --json
until_fails '^not healthy: node 3; the members. states differ' "$raftctl" status --node 3
until_says '^healthy.*node 3 is in the minority' "$raftctl" status --node 1
until_says '^dgraft_in_minority{node="3",of="state"} 1' metrics
until_says '^dgraft_fault{node="1",fault="state_differs"} 1' metrics
says out '^dgraft_in_minority{node="1",of="state"} 0'
says out '^dgraft_difference_last_index{node="1",of="state"} [1-9]'

# The member sends readers on, and refuses those that want its own copy.
until_says "^a$" "$raftctl" list --servers "$(at 3)"
[ "$(xargs <out)" = a ] || die "the wrong member has answered"
for command in get list; do
    expect 1 "$raftctl" $command b --local --servers "$(at 3)"
    says err 'not done: .*state has diverged'
done

# The member neither saves its wrong state nor backs it up, unless it is forced to.
expect 1 "$raftctl" snapshot --servers "$(at 3),$(at 1),$(at 2)"
says err "$(at 3).*state has diverged"
[ "$(grep -c 'a snapshot is begun' out)" -eq 2 ] || die "the sound members make no snapshot"
expect 0 "$raftctl" backup sound --servers "$(at 3)"
says out '^sound: 1 key,'
expect 0 "$raftctl" backup wrong --servers "$(at 3)" --force
says out '^wrong: 2 keys'
says err 'warning: .* node 3, which has diverged'
expect 0 "$raftctl" inspect sound --json --quiet
says out '"suspect": *false'
expect 1 "$raftctl" inspect wrong --json --quiet
says out '"suspect": *true'
! compgen -G 'n3/snapshot-*' || die "node 3 has saved its state"
stop KILL 3
mv n3 n3.old
until_says 'made n3' "$raftctl" format n3 --node 3 --replace "$DGRAFT_SERVERS"
start 3 --listen "$(at 3)"
healthy
expect 0 "$raftctl" put c 1
entry=$(sed 's/.*entry //' out)
compared() { metrics | awk -v entry="$entry" '/^dgraft_compared_index/ && $2 >= entry { n++ } END { print n " have" }'; }
until_says '^3 have' compared
healthy
! grep differ out || die "the difference has not ended"

# A value that changes in memory keeps the member's digest, and shows when its saved state is loaded.
stop 3
start_odd 3 rots
expect 0 "$raftctl" put r value
healthy
expect 0 "$raftctl" backup unspoiled --servers "$(at 3)"
says err 'the state of node 3 has diverged'
expect 0 "$raftctl" inspect unspoiled
expect 0 "$raftctl" backup spoiled --servers "$(at 3)" --force
expect 0 "$raftctl" restore rescued --from spoiled --accept-suspect --cluster again --node 1 --members "1=$(at 8)"
expect 0 "$raftctl" snapshot --servers "$(at 3)"
until_says '^snapshot-0' ls n3
for path in spoiled n3; do
    expect 1 "$raftctl" inspect $path --quiet
    says out 'digest after loading differs'
done
cp -r n3 logless
rm logless/log-*
expect 1 "$raftctl" restore refused --from logless --accept-loss --cluster again --node 1 --members "1=$(at 8)"
says err 'accept-suspect'
expect 1 "$raftctl" verify spoiled n1 --json
says out 'most complete trusted one is n1'

# A state that is loaded wrongly is found without another member.
until_says '^snapshot-0' ls n2
stop 1
stop KILL 3
stop 2
start_odd 2 forgets
until_says 'the state that node 2 loaded differs from the one that was saved at entry' "$raftctl" status --node 2 --servers "$(at 2)"
logs 2 'the state that node 2 loaded differs'

# An only member with a wrong state has lost its files. Its memory is the last copy, and the advice keeps it.
stop KILL 2
rm -r n3
expect 0 "$raftctl" format n3 --cluster alone --node 3 --members "3=$(at 3)"
start_odd 3 rots
DGRAFT_SERVERS=$(at 3)
healthy
expect 0 "$raftctl" put r value
delete_in_use n3
for _ in 'before it notices that' 'afterwards'; do
    "$raftctl" backup last --timeout 2 2>>advice && die 'a wrong state was saved without --force'
    until_says 'last copy' cat n3.err
done
says advice 'keep it running, and save its memory to a new file with --force'
! grep restart advice || die 'the advice would end the last copy'
expect 0 "$raftctl" backup last --force
says out '^last: 1 key,'
expect 0 "$raftctl" restore saved --from last --accept-suspect --cluster again --node 1 --members "1=$(at 8)"

# Two members differ, and nobody can say which is right. Their backup is written, but replaces no other.
stop KILL 3
rm -r n1 n2
for node in 1 2; do
    expect 0 "$raftctl" format n$node --cluster pair --node $node --members "1=$(at 1),2=$(at 2)"
done
start 1
start_odd 2 skips
DGRAFT_SERVERS=$(servers 1 2)
expect 0 "$raftctl" put b 1
expect 0 "$raftctl" backup good
cp good good.before
expect 0 "$raftctl" delete b
for node in 1 2; do until_says 'gives no answers' cat n$node.err; done
expect 1 "$raftctl" backup good
cmp -s good good.before || die 'a disputed state has replaced a backup'
expect 3 "$raftctl" backup disputed
expect 0 "$raftctl" inspect disputed
