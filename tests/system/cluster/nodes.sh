# shellcheck shell=bash
# Sourced by scripts that run nodes of raftd: gives them a folder of their own, `work`, in which nodes run as n1, n2, ... at
# 127.83.0.1:7001, 127.83.0.2:7001, ... All of it is gone when the script ends.
#
# Where namespaces are permitted the script runs in some of its own, so that several can run at the same time.
# Elsewhere they take turns, because all use the same addresses.

if [ -z "${DGRAFT_NODES:-}" ]; then
    apart=(unshare --net --mount)
    [ "$(id -u)" -eq 0 ] || apart=(unshare --user --map-root-user --net --mount)
    export DGRAFT_NODES=together
    if "${apart[@]}" ip link set lo up 2>/dev/null; then
        DGRAFT_NODES=apart exec "${apart[@]}" -- "$0" "$@"
    fi
    exec 8<"${BASH_SOURCE[0]}" && flock 8
fi
[ "$DGRAFT_NODES" = together ] || ip link set lo up

work=$(mktemp -d "${TMPDIR:-/tmp}/dgraft-nodes-XXXXXX")
kept=no
declare -A pids=() # of the nodes that run
declare -A at=()   # where a node listens, if not at its first address
clean_up() {
    local jobs
    mapfile -t jobs < <(jobs -pr; jobs -ps) # the id of one that has ended may belong to another process by now
    [ ${#jobs[@]} -eq 0 ] || kill -KILL "${jobs[@]}"
    wait
    [ $kept = yes ] || rm -rf "$work"
} 2>/dev/null
trap clean_up EXIT
trap 'exit 1' INT TERM
trap 'echo "${BASH_SOURCE[0]}: line $LINENO ended with $?" >&2' ERR

die() {
    echo "FAILED: $*" >&2
    tail -n 5 "$work"/n?.err >&2
    exit 1
}

# patiently COMMAND...: until it succeeds, a minute at most.
patiently() {
    local limit=$((SECONDS + 60))
    until "$@" >"$work/patiently.out" 2>&1; do
        [ $SECONDS -lt $limit ] || die "$*: $(cat "$work/patiently.out")"
        sleep 0.1
    done
}

# address N
address() {
    echo "${at[$1]:-127.83.0.$1:7001}"
}

# servers N...: the list of their addresses.
servers() {
    local node list=''
    for node; do list+=,$(address "$node"); done
    echo "${list#,}"
}

# members COUNT: the list that initial members are formatted with.
members() {
    seq "$1" | sed 's/.*/&=127.83.0.&:7001/' | paste -sd ,
}

# start N BIN [OPTION...]: runs BIN/raftd on nN, and waits until it is ready.
start() {
    local node=$1 bin=$2
    shift 2
    : >"$work/n$node.out"
    setpriv --pdeathsig KILL "$bin/raftd" "$work/n$node" --listen "$(address "$node")" "$@" >"$work/n$node.out" 2>>"$work/n$node.err" &
    pids[$node]=$!
    until grep -q ready "$work/n$node.out"; do
        kill -0 "${pids[$node]}" 2>/dev/null || die "node $node of $bin does not start"
        sleep 0.02
    done
}

# stop SIGNAL N...
stop() {
    local signal=$1 node
    shift
    for node; do
        kill -"$signal" "${pids[$node]}" || die "node $node ended by itself"
        wait "${pids[$node]}" 2>/dev/null || [ "$signal" = KILL ] || die "node $node did not end well"
        unset "pids[$node]"
    done
}

# found COUNT BIN [OPTION...]: a new cluster; each node keeps a flight record.
found() {
    local node count=$1 bin=$2
    shift 2
    for ((node = 1; node <= count; node++)); do
        "$bin/raftctl" format "$work/n$node" --cluster compat --node $node --members "$(members "$count")" >"$work/format.out"
        start $node "$bin" --record "$work/flight$node" "$@"
    done
}
DGRAFT_SERVERS=$(servers 1 2 3)
export DGRAFT_SERVERS
