# shellcheck shell=bash
# The harness of the shell tests: it finds addresses, starts and stops members, and waits for conditions. Sourcing it only
# defines functions and variables. A script that starts members calls `make_work` first.
#
# No verdict may depend on the machine's speed. Any process may stand still for seconds, so a leader may change at any
# time. Wait for a condition with `await`, and not for a time.
#
# Never send SIGCONT to a program that may be ending, as `timeout` does when its time is up: the signal cancels the stop
# for which the leak sanitizer waits, and the program hangs for ever.

# Addresses

# host_of PID: the loopback address that belongs to a process. harness.py and harness.h use the same formula.
host_of() {
    echo "127.$((1 + $1 / 62500)).$(($1 / 250 % 250)).$((1 + $1 % 250))"
}

host=$(host_of $$) # no other test uses it, so all of its ports are free
subnet=''          # such as 10.77.0, in a network of the test's own: member N is then at SUBNET.N:7001
moved_to=()        # the addresses of members that have left their initial ones

# initially_at N
initially_at() {
    if [ -n "$subnet" ]; then echo "$subnet.$1:7001"; else echo "$host:$((7000 + $1))"; fi
}

# at N: the address of member N.
at() {
    echo "${moved_to[$1]:-$(initially_at "$1")}"
}

# servers N...: the list of their addresses.
servers() {
    local member list=''
    for member; do list+=,$(at "$member"); done
    echo "${list#,}"
}

# members COUNT: the list that initial members are formatted with.
members() {
    local member list=''
    for ((member = 1; member <= $1; member++)); do list+=,$member=$(initially_at $member); done
    echo "${list#,}"
}

# The test's folder, and failures

again='' # the command that repeats this run. If it is set, `die` prints it and keeps the folder
keeps_work=false

# make_work: makes the folder `work`. It is deleted when the script ends, and all background jobs are killed.
make_work() {
    work=$(mktemp -d "${TMPDIR:-/tmp}/dgraft-test-XXXXXX") || exit 1
    trap clean_up EXIT
    trap 'exit 1' INT TERM
}

clean_up() {
    local running
    mapfile -t running < <(jobs -pr; jobs -ps) # the id of one that has ended may belong to another process by now
    if [ ${#running[@]} -gt 0 ]; then
        kill -KILL "${running[@]}" || true
        wait "${running[@]}" || true
    fi
    $keeps_work || rm -rf "$work"
} 2>/dev/null

# die TEXT: fails the test, and shows the last lines that its programs have printed.
die() {
    local file
    echo "FAIL: $*"
    [ -n "${work:-}" ] || exit 1
    for file in "$work"/{out,err,patiently.out,n?.out,*.err}; do
        [ ! -s "$file" ] || tail -n 20 "$file" | cut -c 1-200 | sed "s/^/    ${file##*/}: /"
    done
    if [ -n "$again" ]; then
        keeps_work=true
        printf '%s\n' "directories and logs: $work" "again: $again"
    fi
    exit 1
} >&2

# Waiting

patience=120 # seconds after which a wait counts as a hang

# await COMMAND...: repeats a command until it succeeds.
await() {
    local await_end=$((SECONDS + patience)) await_pauses=(0.01 0.02 0.05 0.1 0.2) await_tries=0 # the command sees them
    until "$@"; do
        [ $SECONDS -lt $await_end ] || die "waited $patience s for: $*"
        sleep "${await_pauses[await_tries < 4 ? await_tries++ : 4]}"
    done
}

quietly() {
    "$@" >"$work/patiently.out" 2>&1
}

# patiently COMMAND...: as `await`, but the command's last output is left in $work/patiently.out.
patiently() {
    await quietly "$@"
}

has_stopped() { # PID
    ! grep -qsE '^State:\s[RSD]' /proc/"$1"/task/*/status
}

# suspend_processes PID...: stops them, and waits for that. On a busy machine, other threads run on for milliseconds
# until the one that got the signal is scheduled.
suspend_processes() {
    local process
    kill -STOP "$@" || die "$* cannot be stopped"
    for process; do await has_stopped "$process"; done
}

# Members

pids=()          # of the members that run, by their numbers
raftd_options='' # of every raftd, beside those that `begin` is given

# format_at_version_1 RAFTCTL NAME COUNT: makes n1 to nCOUNT for an empty cluster that lacks compare-and-set until
# `raftctl upgrade`. It is restored from a directory that never ran, because a restored cluster keeps its version.
format_at_version_1() {
    local member
    "$1" format "$work/unused" --cluster "$2" --node 1 --members "$(members 1)" >/dev/null || die 'format has failed'
    for ((member = 1; member <= $3; member++)); do
        "$1" restore "$work/n$member" --cluster "$2" --node $member --members "$(members "$3")" --from "$work/unused" \
            --skip 0 >/dev/null || die 'restore has failed'
    done
    rm -r "$work/unused"
}

# launch N COMMAND...: runs a program as member N, and appends its output to nN.out and nN.err. It is killed when the
# calling shell ends, however that happens.
launch() {
    : >>"$work/n$1.out"
    : >>"$work/n$1.err"
    setpriv --pdeathsig KILL "${@:2}" >>"$work/n$1.out" 2>>"$work/n$1.err" </dev/null &
    pids[$1]=$!
}

# begin N [OPTION...]: launches the program $raftd on the directory nN, with an empty nN.out.
begin() {
    rm -f "$work/n$1.out"
    # shellcheck disable=SC2086 # they are several
    launch "$1" "${raftd:?}" "n$1" $raftd_options "${@:2}"
}

is_ready() { # N WORD
    grep -qs -- "$2" "$work/n$1.out" && return
    kill -0 "${pids[$1]}" 2>/dev/null || die "member $1 ended before it was ready"
    return 1
}

# ready N [WORD]: waits until member N has printed "ready", or this word.
ready() {
    await is_ready "$1" "${2:-ready}"
}

# start N [OPTION...]: begins raftd, and waits until it is ready.
start() {
    begin "$@"
    ready "$1"
}

# reap N CODE: waits for the end of member N, and expects this exit code.
reap() {
    local code=0
    wait "${pids[$1]}" 2>/dev/null || code=$?
    unset "pids[$1]"
    [ $code -eq "$2" ] || die "member $1 ended with $code, not $2"
}

# stop [SIGNAL] N...: ends members one by one, by default with TERM. Each must still run, and must end cleanly unless
# the signal is KILL or ABRT.
stop() {
    local signal=TERM code=0 member
    if [[ $1 == [A-Z]* ]]; then signal=$1 && shift; fi
    [[ ! $signal =~ KILL|ABRT ]] || code=$((128 + $(kill -l "$signal")))
    for member; do
        kill "-$signal" "${pids[$member]}" || die "member $member ended by itself"
        reap "$member" $code
    done
}
