# What the sessions beside this have in common. Each is called with RAFTCTL and RAFTD first, stands in a directory of its own,
# and has an address on loopback that no other process has: it is made of its process's id, so that no port is ever taken.
# Whatever a session began in the background ends with it.
#
# No verdict may depend on the machine's speed. Any process may stand still for seconds, so a leader may change at any time,
# and one `raftctl status` may miss a node. Use `healthy`, `until_says` and `until_fails` for what status says, and `logs`
# for a node's log, which another thread writes.
#
# Never send SIGCONT to a program that may be ending, as `timeout` does when its time is up: the signal cancels the stop
# for which the leak sanitizer waits, and the program hangs for ever.
# shellcheck shell=bash
raftctl=$1
raftd=$2
export DGRAFT_SERVERS='' # or raftctl could ask a cluster that this machine runs
options= # of every raftd, beside those that start is given
patience=120 # seconds after which a wait counts as a hang
steady='--election-timeout 60000 --heartbeat 50' # options of a node that no pause makes campaign or step down
is_steady=false # true from start_steadily until a node begins without those options
host=127.$((1 + $$ / 62500)).$(($$ / 250 % 250)).$((1 + $$ % 250))
room=$(mktemp -d) || exit 1
cd "$room" || exit 1
trap 'end_all' EXIT

end_all() {
    local running
    mapfile -t running < <(jobs -pr; jobs -ps) # the id of one that has ended may belong to another process by now
    [ ${#running[@]} -eq 0 ] || kill -9 "${running[@]}" 2>/dev/null
    rm -rf "$room"
}

die() {
    echo "FAIL: $1" >&2
    for file in out err ready.* log.*; do
        [ -s "$file" ] && cut -c1-200 "$file" | sed "s/^/    $file: /" | tail -n 20 >&2
    done
    exit 1
}

# at N: where node N listens.
at() {
    echo "$host:$((7000 + $1))"
}

# unhurried ARGUMENT...: raftctl, which waits for servers and decoders for $patience unless it is given a timeout.
unhurried() {
    case ${1:-} in
    put | get | delete | load | list | backup | snapshot | member | transfer | upgrade)
        "$raftctl" "$1" --timeout "$patience" "${@:2}"
        ;;
    log)
        local patient=()
        [[ " $* " != *' --decoder '* ]] || patient=(--decoder-timeout "$patience")
        "$raftctl" log "${patient[@]}" "${@:2}"
        ;;
    *) "$raftctl" "$@" ;;
    esac
}

# operate ARGUMENT...: the same, for a command that must succeed. An operator's commands give up during an election, or if a
# node is silent for a moment, whatever their --timeout. They are repeated for these reasons only, and never in a
# steady cluster.
operate() {
    local why outcome end=$((SECONDS + patience))
    local passing='(try|ask) again|no leader|no (node )?answer|answered lately|within an election timeout'
    passing+='|would be no majority|is running: check|is down, or runs'
    if $is_steady || [[ ! ${1:-} =~ ^(member|transfer|upgrade|format)$ ]]; then
        unhurried "$@"
        return
    fi
    while :; do
        { why=$(unhurried "$@" 2>&1 >&9 9>&-); } 9>&1
        outcome=$?
        [[ $outcome -eq 1 && $why =~ $passing && $SECONDS -lt $end ]] || break
        sleep 0.2
    done
    [ -z "$why" ] || echo "$why" >&2
    return $outcome
}

# capture COMMAND...: leaves its output in the files out and err, and its exit code in $got.
capture() {
    [ "$1" != "$raftctl" ] || set -- unhurried "${@:2}"
    "$@" >out 2>err </dev/null
    got=$?
}

# expect CODE COMMAND...
expect() {
    code=$1
    shift
    if [ "$code" -eq 0 ] && [ "$1" = "$raftctl" ]; then capture operate "${@:2}"; else capture "$@"; fi
    [ "$got" -eq "$code" ] || die "$*: exit code $got, not $code"
}

# says FILE WORD
says() {
    grep -q -- "$2" "$1" || die "$1 lacks '$2'"
}

# await COMMAND...: repeats a command until it succeeds.
await() {
    local end=$((SECONDS + patience)) pauses=(0.01 0.02 0.05 0.1 0.2) turn=0
    until "$@"; do
        [ $SECONDS -lt $end ] || die "waited $patience s for: $*"
        sleep "${pauses[turn < 4 ? turn++ : 4]}"
    done
}

prints() {
    capture "${@:2}"
    grep -q -- "$1" out
}

# until_says WORD COMMAND...: repeats a command until it prints a word.
until_says() {
    await prints "$@"
}

fails_with() {
    expect 1 "${@:2}"
    grep -q -- "$1" out err
}

# until_fails WORD COMMAND...: the command must fail each time, and is repeated until it gives this reason.
until_fails() {
    await fails_with "$@"
}

# logs N WORD: waits until the log of node N has a word.
logs() {
    await grep -q -- "$2" "log.$1"
}

# healthy [OPTION...]: waits until `raftctl status` finds no fault.
# shellcheck disable=SC2120 # only some sessions have options
healthy() {
    expect 0 "$raftctl" status --wait --timeout "$patience" "$@"
}

# open_broken_pipe: opens descriptor 3 as a pipe without a reader. It avoids process substitution, because bash's `wait`
# can hang on one that ends at once.
open_broken_pipe() {
    mkfifo unread || die "no pipe can be made"
    exec 4<>unread
    exec 3>unread 4<&-
    rm unread
}

# delete_in_use DIRECTORY...: deletes the directories of nodes that run, and may just be making a file.
delete_in_use() {
    rm -rf "$@" 2>/dev/null || rm -rf "$@" 2>/dev/null || rm -rf "$@" || die "$* cannot be deleted"
}

# format_three NAME: makes the directories of a cluster's nodes 1 to 3, which clients ask from now on.
format_three() {
    for node in 1 2 3; do
        expect 0 "$raftctl" format "n$node" --cluster "$1" --node "$node" --members "1=$(at 1),2=$(at 2),3=$(at 3)"
    done
    export DGRAFT_SERVERS
    DGRAFT_SERVERS=$(at 1),$(at 2),$(at 3)
}

# begin N [OPTION...]: begins raftd on directory nN; what it says goes to log.N, its one line to ready.N.
begin() {
    node=$1
    shift
    rm -f "ready.$node"
    [[ "$options $*" == *"$steady"* ]] || is_steady=false
    # shellcheck disable=SC2086 # they are several
    "$raftd" "n$node" $options "$@" >"ready.$node" 2>>"log.$node" </dev/null &
    eval "pid$node=$!"
}

is_ready() {
    [ -s "ready.$1" ] && return
    kill -0 "$pid" 2>/dev/null || die "node $1 ended before it was ready"
    return 1
}

# ready N: waits for the line of node N.
ready() {
    eval "pid=\$pid$1"
    await is_ready "$1"
}

# start N [OPTION...]: both.
start() {
    begin "$@"
    ready "$1"
}

# start_steadily N...: starts the members of a new cluster, of which the first then leads until it is stopped. The last
# one begins with a shorter election timeout, to be elected and hand over.
start_steadily() {
    local member last=${*: -1}
    for member in "${@:1:$#-1}"; do options="$options $steady" begin "$member"; done
    start "$last" --election-timeout 1000
    for member; do ready "$member"; done
    expect 0 "$raftctl" transfer "$1"
    stop "$last"
    options="$options $steady" start "$last"
    is_steady=true
    expect 0 "$raftctl" transfer "$1" # the last one may have been elected again meanwhile
    healthy
}

# suspend_processes PID...: stops them, and waits for that. On a busy machine, other threads run on for milliseconds
# until the one that got the signal has its turn.
suspend_processes() {
    local process
    kill -STOP "$@" || die "$* cannot be stopped"
    for process; do
        while grep -qsE '^State:\s[RSD]' /proc/"$process"/task/*/status; do sleep 0.01; done
    done
}

# stop N [SIGNAL CODE]: ends node N, cleanly when nothing else is said, and expects its exit code.
stop() {
    eval "pid=\$pid$1"
    kill "-${2:-TERM}" "$pid"
    wait "$pid" 2>/dev/null
    got=$?
    [ "$got" -eq "${3:-0}" ] || die "node $1 ended with $got after SIG${2:-TERM}, not ${3:-0}"
}
