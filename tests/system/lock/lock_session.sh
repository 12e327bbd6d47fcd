#!/bin/bash
# `raftctl lock` as scripts use it. A lock that must last has a lease of an hour, and only one that must end has a short
# one. test_lock_lease.c has the cases that need a lost answer or an exact time.
#
#   lock_session.sh RAFTCTL RAFTD
# shellcheck disable=SC2016 # the commands expand their own variables
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/sessions/session.sh
. "$here/../sessions/session.sh"
raftd_options='--spares 0'
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

lock() {
    "$raftctl" lock --lease 1h --timeout "$patience" "$@"
}

# hold NAME LEASE: launches a holder as member 9. Its command has a child, whose id is left in $child.
hold() {
    rm -f child n9.err
    launch 9 "$raftctl" lock "$1" --lease "$2" -- sh -c 'sleep 1000 & echo $! >child; wait'
    await has_begun "$@"
    child=$(<child)
}

# On a slow machine, a short lease may end before the command has done anything.
has_begun() {
    [ -s child ] && return
    kill -0 "${pids[9]}" 2>/dev/null || { reap 9 75 && hold "$@" && return; }
    return 1
}

has_ended() { # PID
    ! grep -qsE '^State:\s[^ZX]' "/proc/$1/status"
}

# A cluster without conditions is told the remedy, also by a lock that would wait for ever.
tar -xf "$here/../../delivery/compat/stored/0.1.0-one.tar.xz" n1
start 1 --listen "$(at 1)"
expect 1 "$raftctl" lock a -- touch ran
says err 'run `raftctl upgrade`'
expect 0 "$raftctl" upgrade

for words in '' a 'a --' 'a true' 'a grep -n' '-- true' 'a --lease 0 -- true'; do
    # shellcheck disable=SC2086 # they are several
    expect 2 "$raftctl" lock $words
done

# Exit codes. Each run also shows that the one before has released the lock.
expect 42 lock a -- sh -c 'exit 42'
expect 138 lock a -- sh -c 'kill -USR1 $$'
expect 127 lock a -- ./missing
expect 126 lock a -- /

# The command inherits everything as it would without raftctl.
[ "$(printf 'a\0b' | lock a -- tr '\0' -)" = a-b ] || die 'input or output was changed'
for change in --default-signal --ignore-signal=PIPE,HUP --block-signal=USR1; do
    for probe in 'grep -E ^Sig(Blk|Ign) /proc/self/status' 'ls /proc/self/fd'; do
        # shellcheck disable=SC2086
        [ "$(env $change "$raftctl" lock a --lease 1h -- $probe)" = "$(env $change $probe)" ] ||
            die "$probe differs with $change"
    done
done

# The fence is the index of a put.
before=$(unhurried put plain mine --json | jq .index)
fence=$(lock a -- printenv DGRAFT_FENCE)
after=$(unhurried put plain mine --json | jq .index)
((before < fence && fence < after)) || die "the fence $fence is not between $before and $after"

expect 1 lock plain -- touch ran
says err 'is not a lock'
[ "$(unhurried get plain)" = mine ] || die 'a value was overwritten'

# Background processes keep the lock.
expect 0 lock a -- sh -c '{ while kill -0 $$; do sleep 0.01; done 2>/dev/null; sleep 0.1; "$0" get a -t 120 >late; } &' "$raftctl"
says late '"lease_ms":3600000'

# A held lock is refused, and passes to a waiter when a signal has ended its holder.
hold a 1h
expect 3 lock a --no-wait -- touch ran
says err "held by another process: .*:${pids[9]}:"
expect 0 lock a -n -E 0 -- touch ran
await eval 'capture lock a --timeout 0.1 -- touch ran; [ $got -eq 3 ]'
launch 8 "$raftctl" lock a --lease 1h -- sh -c "! kill -0 $child"
kill -TERM "${pids[9]}"
reap 9 143
reap 8 0

# The whole group ends with raftctl.
hold killed 1h
stop KILL 9
await has_ended "$child"

# It also ends with the lease, while raftctl is stopped. Even --no-wait then takes the lock.
hold stopped 0.3
kill -STOP "${pids[9]}"
await has_ended "$child"
patiently lock stopped --no-wait -- true
kill -CONT "${pids[9]}"
reap 9 75
expect 0 unhurried put dead '{"raftctl_lock":1,"holder":"old","beat":1,"lease_ms":100,"time_ms":0}'
expect 0 lock dead --no-wait -- true
says err 'will be taken over in .*: old'

# A command that has ended within its lease keeps its exit code, although raftctl was stopped.
ends_in_time() {
    rm -f go child
    launch 9 "$raftctl" lock paused --lease 1 -- sh -c 'echo $$ >child; until [ -e go ]; do sleep 0.01; done; exit 42'
    await eval '[ -s child ] || has_ended "${pids[9]}"'
    kill -STOP "${pids[9]}"
    touch go
    patiently lock paused -- true
    kill -CONT "${pids[9]}"
    wait "${pids[9]}"
    [ $? -eq 42 ]
}
await ends_in_time

# Only a change with a condition breaks a lock.
hold deleted 1
is_protected() {
    capture "$raftctl" "$@"
    [ "$got" -eq 1 ] && grep -q 'is a lock that is held' err
}
is_protected delete deleted || die 'a held lock was deleted'
is_protected put deleted mine || die 'a held lock was overwritten'
await eval '"$raftctl" delete deleted --if-value "$(unhurried get deleted)"'
reap 9 75
has_ended "$child" || die 'a command has outlived its key'

# The release notices a change, too, if it is answered within a second.
is_lost_at_release() {
    expect 0 "$raftctl" delete deleted
    capture lock deleted -- sh -c '"$0" put deleted mine --if-value "$("$0" get deleted -t "$1")" -t "$1"' \
        "$raftctl" "$patience"
    [ "$got" -eq 75 ]
}
await is_lost_at_release
[ "$(unhurried get deleted)" = mine ] || die 'a release has overwritten a value'

"$here/lock_terminal.py" "$raftctl" || die 'a command cannot use the terminal'

hold silent 0.3
suspend_processes "${pids[1]}"
reap 9 75
has_ended "$child" || die 'a command has outlived its lease'
expect 1 lock a --no-wait --timeout 0.05 -- touch ran
[ ! -e ran ] || die 'a command has run without the lock'
