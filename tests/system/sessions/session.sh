# shellcheck shell=bash
# What the sessions beside this add to the harness: they run raftctl, and check what it says. Each is called with RAFTCTL
# and RAFTD first, and stands in a folder of its own.
#
# One `raftctl status` may miss a node. Use `healthy`, `until_says` and `until_fails` for what status says, and `logs` for
# a node's log, which another thread writes.
# shellcheck source=tests/support/harness.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../support/harness.sh"
raftctl=$1
raftd=$2
export DGRAFT_SERVERS='' # or raftctl could ask a cluster that this machine runs
steady='--election-timeout 60000 --heartbeat 50' # options of a node that no pause makes campaign or step down
is_steady=false # set by start_steadily; a session resets it before it starts a node without those options
make_work
cd "$work" || exit 1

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
    await grep -q -- "$2" "n$1.err"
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
        expect 0 "$raftctl" format "n$node" --cluster "$1" --node "$node" --members "$(members 3)"
    done
    export DGRAFT_SERVERS
    DGRAFT_SERVERS=$(servers 1 2 3)
}

# start_steadily N...: starts the members of a new cluster, of which the first then leads until it is stopped. The last
# one begins with a shorter election timeout, to be elected and hand over.
start_steadily() {
    local member last=${*: -1}
    for member in "${@:1:$#-1}"; do raftd_options="$raftd_options $steady" begin "$member"; done
    start "$last" --election-timeout 1000
    for member; do ready "$member"; done
    expect 0 "$raftctl" transfer "$1"
    stop "$last"
    raftd_options="$raftd_options $steady" start "$last"
    is_steady=true
    expect 0 "$raftctl" transfer "$1" # the last one may have been elected again meanwhile
    healthy
}
