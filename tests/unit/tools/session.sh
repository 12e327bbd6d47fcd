# What the sessions beside this have in common. Each is called with RAFTCTL and RAFTD first, stands in a directory of its own,
# and has an address on loopback that no other process has: it is made of its process's id, so that no port is ever taken.
# Whatever a session began in the background ends with it.
#
# Never send SIGCONT to a program that may be ending, as `timeout` does when its time is up: the signal cancels the stop
# for which the leak sanitizer waits, and the program hangs for ever.
# shellcheck shell=bash
raftctl=$1
raftd=$2
export DGRAFT_SERVERS='' # or raftctl could ask a cluster that this machine runs
options= # of every raftd, beside those that start is given
host=127.$((1 + $$ / 62500)).$(($$ / 250 % 250)).$((1 + $$ % 250))
room=$(mktemp -d) || exit 1
cd "$room" || exit 1
trap 'end_all' EXIT

end_all() {
    local running
    mapfile -t running < <(jobs -p)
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

# expect CODE COMMAND...
expect() {
    code=$1
    shift
    "$@" >out 2>err </dev/null
    got=$?
    [ "$got" -eq "$code" ] || die "$*: exit code $got, not $code"
}

# says FILE WORD
says() {
    grep -q -- "$2" "$1" || die "$1 lacks '$2'"
}

# until_says WORD COMMAND...: repeats a command until it prints a word, for 20 s.
until_says() {
    word=$1
    shift
    tries=0
    until "$@" >out 2>err </dev/null; grep -q -- "$word" out; do
        tries=$((tries + 1))
        [ $tries -lt 100 ] || die "$* does not say '$word'"
        sleep 0.2
    done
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
    # shellcheck disable=SC2086 # they are several
    "$raftd" "n$node" $options "$@" >"ready.$node" 2>>"log.$node" </dev/null &
    eval "pid$node=$!"
}

# ready N: waits for the line of node N.
ready() {
    eval "pid=\$pid$1"
    tries=0
    until [ -s "ready.$1" ]; do
        kill -0 "$pid" 2>/dev/null || die "node $1 ended before it was ready"
        tries=$((tries + 1))
        [ $tries -lt 400 ] || die "node $1 is not ready after 20 s"
        sleep 0.05
    done
}

# start N [OPTION...]: both.
start() {
    begin "$@"
    ready "$1"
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
