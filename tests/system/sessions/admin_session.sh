#!/bin/bash
# raftctl operates a program on replica.h, and makes directories for it. A monitors' key shows the status only.
#
#   admin_session.sh RAFTCTL RAFTD LIST_MEMBER
set -u
stored=$(cd "$(dirname "$0")" && pwd)/stored/stored_monitor_key.txt
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
member=$3
raftd_options='--spares 0'
one="1=$(at 1)"
two="$one,2=$(at 2)"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

# run N DIR MEMBERS LETTERS [off]
run() {
    : >"n$1.out"
    launch "$1" "$member" "$2" "$1" "${@:3}"
}

# has N TEXT
has() {
    until_says 'state' cat "n$1.out"
    says out "state: $2\\."
}

# A directory that has only a log.
run 1 first "$one" ab
has 1 ab
stop KILL 1
expect 0 "$raftctl" format m1 --from first --cluster second --node 1 --members "$one"
says out '0 bytes of state and 2 commands'
cmp first/program.mark m1/program.mark || die "the program's mark was not kept"
run 1 m1 "$one" c
has 1 abc

healthy
expect 1 "$raftctl" get key
says err 'not done: .*replica.h'
inherited=$(compgen -G 'm1/snapshot-0*') || die "the first start has saved no state"
expect 0 "$raftctl" snapshot
await test ! -e "$inherited"
cp m1/snapshot-0* backup

# A new member, and a new disk for it.
until_fails 'no node answers.*your program.*UDP' "$raftctl" member add "2=$(at 2)"
grep -q raftd err && die "member add advises raftd"
expect 0 "$raftctl" format m2 --node 2 --join "$(at 1)"
grep -q raftd out && die "format advises raftd"
run 2 m2 "$two" d
expect 0 "$raftctl" member add "2=$(at 2)"
has 2 abcd
expect 0 "$raftctl" transfer 2
expect 0 "$raftctl" member demote 2
stop KILL 2
expect 0 "$raftctl" format m2b --node 2 --replace "$(at 1)"
run 2 m2b "$two" e
has 2 abcde

# A member moves, as docs/members.md says: all start again with the corrected list.
stop KILL 2
run 2 m2b "$one,2=$(at 9)" ''
stop KILL 1
run 1 m1 "$one,2=$(at 9)" ''
healthy
until_says "^   2  $(at 9) " "$raftctl" member list
expect 0 "$raftctl" member remove 2
stop KILL 2
stop KILL 1

# A snapshot with a log after it, and a snapshot alone.
for source in m1:abcde backup:abc; do
    rm -rf r1 r2
    for n in 1 2; do
        expect 0 "$raftctl" format "r$n" --from "${source%:*}" --cluster third --node "$n" --members "$two"
    done
    run 1 r1 "$two" ''
    run 2 r2 "$two" x
    has 2 "${source#*:}x"
    stop KILL 1
    stop KILL 2
done

# A member that does not answer raftctl is not reported as absent.
run 1 first "$one" '' off
has 1 ab
for command in 'status' 'transfer --timeout 0.5' "format m3 --node 3 --join $(at 1)"; do
    # shellcheck disable=SC2086 # the command has several words
    until_fails 'admin.* must be on' "$raftctl" $command
    cat err >>out
    grep -q 'nobody answers\|there is no leader\|no leader was named' out && die "$command calls a running member absent"
done
stop KILL 1

# The stored monitors' key is derived from this cluster's key, directly and by way of the clients' key.
umask 077
printf 'dgraft cluster key 1 %064d\n' 1 >cluster.key
cat "$stored" >monitor.key
expect 0 "$raftctl" key client cluster.key client.key
for key in cluster client; do
    expect 0 "$raftctl" key monitor $key.key from-$key.key
    cmp monitor.key from-$key.key || die "the monitors' key has changed"
done
expect 0 "$raftctl" key callers cluster.key callers.key
expect 0 "$raftctl" key callers client.key callers-from-client.key
cmp callers.key callers-from-client.key || die "there are two callers' keys"
expect 0 "$raftctl" key show callers.key
says out "callers' key"
for derivation in 'client monitor.key' 'callers monitor.key' 'client callers.key' 'monitor callers.key'; do
    # shellcheck disable=SC2086 # they are two words
    expect 1 "$raftctl" key $derivation stolen.key
    says err 'cannot be derived'
done
expect 0 "$raftctl" format n1 --cluster keys --node 1 --members "$one"
expect 1 timeout "$patience" "$raftd" n1 --key monitor.key
says err 'key of monitors'
expect 1 timeout "$patience" "$raftd" n1 --key callers.key
says err 'key of callers'
start 1 --key cluster.key
healthy --key monitor.key

# Each command ends with the server's reason, and raftctl adds no guess of its own.
for command in 'put key value' 'get key' 'get --local key' list snapshot transfer 'member remove 1' \
    "member move 1=$(at 2)" 'backup stolen'; do
    # shellcheck disable=SC2086 # the command has several words
    until_fails 'only status and metrics' "$raftctl" $command --key monitor.key
    ! grep -E 'older|too old|version|may have been made' err || die "$command: a refusal is taken for something else"
done
until_fails "use the callers' key" "$raftctl" submit command --key monitor.key
echo ok
