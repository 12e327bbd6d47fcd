# shellcheck shell=bash
# Load for a cluster of raftd whose nodes change their versions. Sourced after common.sh.

# write NAME BIN BIN: stores one folder of files after the other until the file `enough` is there, and each time compares
# an earlier one with what is stored. The two raftctl take turns.
write() {
    local i file bin bins=("${@:2}")
    for ((i = 1; ; i++)); do
        mkdir "$1-$i"
        for file in {1..40}; do echo "$1 $i $file" >"$1-$i/$file"; done
        head -c 100000 "$2/raftctl" >"$1-$i/large"
        bin=${bins[i % 2]}
        if ! { "$bin/raftctl" load "$1-$i" --timeout 60 && "$bin/raftctl" load --check "$1-$((RANDOM % i + 1))" --timeout 60; } >"$1.said" 2>&1; then
            echo "$bin, $1-$i: $(tail -n 3 "$1.said")" >>lost
            return
        fi
        [ ! -e enough ] || return 0
    done
}

# start_writers BIN BIN: starts three. The last one uses TCP if the nodes listen for it.
start_writers() {
    local name servers
    writers=()
    for name in a b c; do
        servers=$DGRAFT_SERVERS
        [[ $name != c || ${listens_by:-} != *tcp* ]] || servers=tcp://$servers
        DGRAFT_SERVERS=$servers write $name "$@" &
        writers+=($!)
    done
}

# check_writes BIN: ends the writers. Every write has succeeded, and is there.
check_writes() {
    touch enough
    wait "${writers[@]}"
    [ ! -e lost ] || die "$(cat lost)"
    "$1/raftctl" load --check [abc]-* --timeout 60 >check 2>&1 || die "$(cat check)"
}
