#!/bin/bash
# What all commands share: help, hints, durations, --json, pipes, and remedies that fit their reader.
#
#   command_line_session.sh RAFTCTL RAFTD LIST_MEMBER
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
list_member=$3

# lacks FILE PATTERN
lacks() {
    ! grep -qE -- "$2" "$1" || die "$1 has '$2'"
}

# holds FILTER [FILE]: the output is printable JSON for which jq's filter is true.
holds() {
    LC_ALL=C lacks "${2:-out}" '[^ -~]'
    jq -es "length == 1 and (.[0] | $1)" "${2:-out}" >/dev/null || die "not true: $1"
}

expect 0 "$raftctl" help
[ "$(grep ':$' out | grep -v '^ \|^Examples' | tail -n 1)" = 'For developers:' ] || die 'developers do not come last'
for words in 'member add --help' 'help member add' 'member help add' '-s list member -h ADD' 'member add 4=x -lh'; do
    # shellcheck disable=SC2086 # they are several
    expect 0 "$raftctl" $words
    says out '^Usage: raftctl member add '
    says out --learner
    lacks out '--force|--json'
done
expect 0 "$raftctl" key new help
[ -s help ] || die 'a file cannot be called help'
expect 2 "$raftctl" --help stauts
says err 'mean .status'
expect 2 "$raftctl" help key nwe
says err 'mean .new'
for hint in 'export:list --json' 'import:load --json' 'SET:put'; do
    expect 2 "$raftctl" --servers "$(at 1)" "${hint%:*}" key
    says err "mean .${hint#*:}"
    expect 2 "$raftctl" help "${hint%:*}"
    says err "mean .${hint#*:}"
done

for option in 'get --timeout' 'bench --seconds' 'bench --minutes' 'log --seconds' 'inspect --seconds' \
    'log --decoder-timeout'; do
    for duration in 2 1500000001ns 1500001us 1500ms 1.5s 90min 2h 1d 0.1w; do
        # shellcheck disable=SC2086 # the same
        expect 0 "$raftctl" $option $duration --usage
    done
done

export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)
expect 0 "$raftctl" format n1 --cluster demo --node 1 --members "1=$(at 1)"
printf 'write-stall = 1d\nheartbeat = 20500us\n' >conf
start 1 --config conf --election-timeout 0.0001h
expect 0 "$raftctl" status --wait --timeout 2w

expect 0 "$raftctl" put --json $'a"\033\302\233' $'\377\n'
holds '.key == "a\"\u001b\u009b" and .bytes == 2 and .index > 0'
expect 0 "$raftctl" --json get $'a"\033\302\233' --output pair
holds '.value_hex == "ff0a"' pair
expect 0 "$raftctl" load --json pair
expect 0 "$raftctl" put --json $'\377' ''
holds '.key_hex == "ff" and .bytes == 0'
expect 0 "$raftctl" get --json $'\377'
holds '. == {key_hex: "ff", value: ""}'
expect 0 "$raftctl" delete --json $'\377'
holds 'keys == ["index", "key_hex"]'
expect 1 "$raftctl" get --json $'\377'
lacks out .
expect 0 "$raftctl" get --json none --default 7
holds '.value == "7"'
expect 0 "$raftctl" member list --json
holds ".leader == 1 and .members[0].address == \"$(at 1)\""
expect 2 "$raftctl" member remove 1 --json
head -c 1000000 /dev/zero >large
snapshot_of_two() {
    unhurried put large @large >/dev/null || return 2
    "$raftctl" snapshot --json --servers "$(at 1),$(at 2)" --timeout 2s
}
until_fails begun snapshot_of_two
holds '[.servers[].result] == ["begun", "no_answer"]'
until_says not_needed "$raftctl" snapshot --json
expect 0 "$raftctl" put large @large
expect 0 "$raftctl" backup --json file
holds ".file == \"file\" and .keys == 2 and .confirmed and .bytes == $(stat -c %s file)"

mkdir spool
export TMPDIR=$PWD/spool
unhurried backup - --json 2>err | cat >piped
holds ".bytes == $(stat -c %s piped)" err
expect 0 "$raftctl" list --files piped
says out large
unhurried backup - 2>err | head -c 1 >/dev/null
[ "${PIPESTATUS[0]}" -ne 0 ] || die 'a backup that was not read succeeds'
unhurried backup - 2>err >/dev/full && die 'a backup to a full disk succeeds'
expect 2 python3 -c 'import os, sys; os.set_inheritable((t := os.openpty())[0], True); os.dup2(t[1], 1)
os.execv(sys.argv[1], sys.argv[1:])' "$raftctl" backup -
TMPDIR=missing expect 1 "$raftctl" backup -
says err TMPDIR
stop 1
expect 1 "$raftctl" backup - --timeout 300ms
lacks out .
[ -z "$(ls spool)" ] || die 'a temporary file is left'

# One fault, three readers.
: >n2.out
launch 2 "$list_member" n2 1 "1=$(at 2)" a
ready 2 state
stop KILL 2
rm n1/state n2/state
expect 1 "$list_member" n2 1 "1=$(at 2)" a
says err 'dgraft_replica_restore with .accept_loss'
expect 1 "$raftd" n1
says err 'raftctl restore'
lacks err dgraft_
expect 1 "$raftctl" inspect --json n2
says out 'raftctl restore.*dgraft_replica_restore'
lacks out 'dgraft_(stored|node)_'

# Odd file names are escaped once: for a terminal, for JSON, or for the shell into which a suggested command is pasted.
# pastes SHELL WORD: the last argument of the command for raftd in `out` is WORD.
pastes() {
    local command
    command=$(grep -o $'`raftd [^`]*`' out | tr -d '`')
    [ "$("$1" -c "raftd() { shift \$((\$# - 1)); printf %s. \"\$1\"; }; $command")" = "$2." ] || die "$1: $command"
}

for name in "-Bob's \$x" $'a\\b\e[2J\xff`\n'; do
    expect 0 "$raftctl" format --cluster demo --node 1 --members 1=127.0.0.1:7001 -- "$name"
    pastes sh "${name/#-/./-}"
    expect 0 "$raftctl" key new -- "$name.key"
    pastes bash "${name/#-/./-}.key"
done

expect 0 "$raftctl" format 'a\b' --cluster demo --node 1 --members 1=127.0.0.1:7001
for command in inspect log verify; do
    capture "$raftctl" $command 'a\b' --json
    says out '"path":"a\\\\b'
done
for command in inspect verify; do
    capture "$raftctl" $command 'no\ne'
    says out 'no\\\\ne'
    capture "$raftctl" $command 'no\ne' --json
    says out '"text":"[^"]*no\\\\ne'
done
