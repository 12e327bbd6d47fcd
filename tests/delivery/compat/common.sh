# shellcheck shell=bash
# Sourced by the scripts of this folder, after tests/system/cluster/fixed_addresses.sh.

# With the MTU of a real network, members send bursts.
[ "${DGRAFT_NODES:-}" != apart ] || ip link set lo mtu 1500

listens_by='' # the scheme of raftd's addresses, such as udp+tcp://

# start_version N BIN [OPTION...]: as `start`, with the raftd in BIN.
start_version() {
    raftd=$2/raftd start "$1" --listen "$listens_by$(at "$1")" "${@:3}"
}

# found COUNT BIN [OPTION...]: a new cluster; each node keeps a flight record.
found() {
    local node
    for ((node = 1; node <= $1; node++)); do
        "$2/raftctl" format "n$node" --cluster compat --node $node --members "$(members "$1")" >format.out
        start_version $node "$2" --record "flight$node" "${@:3}"
    done
}

# settled BIN: all is well, all members vote, and none of them is on its way out or in, so that one may be stopped.
settled() {
    "$1/raftctl" status && "$1/raftctl" status --json >settled &&
        jq -e '[.servers[].status] | all(.joint | not) and all(.members | all(.role == "voter"))' settled
}

# replace_disk N BIN [OPTION...]: starts the raftd in BIN in place of a stopped node, with a new directory.
# shellcheck disable=SC2154 # harness.sh has `pids`
replace_disk() {
    rm -r "n$1"
    patiently "$2/raftctl" format "n$1" --node "$1" --replace "$(servers "${!pids[@]}")"
    start_version "$@"
}

# fetch_statuses N...: these members answer. Their statuses are left in `statuses`.
fetch_statuses() {
    raftctl status --json --servers "$(servers "$@")" >"${work:?}/statuses" || true
    jq -ne --arg nodes "$*" 'input | ($nodes / " " | map(tonumber)) - [.servers[].status.node] == []' "$work/statuses"
}

# refuse_nothing N...: these members have refused no frame since they started.
refuse_nothing() {
    patiently fetch_statuses "$@"
    ! jq -c '.servers[].status | select(. != null and .refused != {}) | {node, refused, refused_from}' "$work/statuses" |
        grep . >&2 || die 'these members have refused frames'
}

# check_and_stop SIGNAL N...: as `stop`, after a check of the counts of refused frames, which end with the process.
check_and_stop() {
    refuse_nothing "${@:2}"
    stop "$@"
}

# compile PREFIX SOURCE OBJECT: with the headers of the dgraft that is installed in PREFIX. A struct may have got more fields
# at its end, so that no initializer is called incomplete.
compile() {
    local compiler=(gcc -std=c11)
    [[ $2 != *.cc ]] || compiler=(g++ -std=c++17)
    "${compiler[@]}" -D_POSIX_C_SOURCE=200809L -Wall -Wextra -Wno-missing-field-initializers -Werror -I"$1/include" \
        -I"${here:?}/programs" -c "$2" -o "$3"
}

# link_with PREFIX OBJECT PROGRAM: an object with "core" in its name gets the core alone, and one with "test_cluster"
# gets that library, too.
link_with() {
    local library=libdgraft flags
    [[ ${2##*/} != *core* ]] || library=libdgraft_core
    [[ ${2##*/} != *test_cluster* ]] || library=libdgraft_test
    read -ra flags < <(PKG_CONFIG_PATH=$1/lib/pkgconfig pkg-config --libs $library)
    g++ "$2" "${flags[@]}" -o "$3"
}

# build_member PREFIX PROGRAM [SOURCE]: builds replica_member.c, or that file of this folder.
build_member() {
    compile "$1" "${here:?}/${3:-programs/0.1.1/replica_member.c}" "$2.o" && link_with "$1" "$2.o" "$2"
}

# holds_old_batches FILE...: one of them has something where a new segment has zeros.
holds_old_batches() {
    local file
    for file; do
        [ ! -e "$file" ] || cmp --silent --ignore-initial 8192 --bytes 65536 "$file" /dev/zero || return 0
    done
    return 1
}

# reuses N: node N has prepared an old segment as its next one, and has another one as a spare.
reuses() {
    local segments=("${work:?}/n$1"/log-*)
    cmp --silent --ignore-initial 4096 --bytes 4096 "${segments[-1]}" /dev/zero && holds_old_batches "${segments[-1]}" &&
        holds_old_batches "$work/n$1"/spare[-.][0-9]*
}

# build_disk_member PREFIX PROGRAM: builds disk_member.c.
build_disk_member() {
    compile "$1" "${here:?}/programs/0.3.0/disk_member.c" "$2.o" && link_with "$1" "$2.o" "$2"
}

# start_disk_member N STEP...: runs ./member, which was built so, on nN as one of three members.
start_disk_member() {
    ID=$1 MEMBERS=$(members 3) launch "$1" ./member "n$1" "${@:2}"
}

# start_called_member PREFIX: builds called_member.c, and runs it on n1 with the key stored-cluster.key.
start_called_member() {
    compile "$1" "${here:?}/programs/0.5.0/called_member.c" called.o
    link_with "$1" called.o called
    rm -f n1.out
    launch 1 ./called n1 stored-cluster.key
    ready 1
}

# call submit|query ARGUMENT...: calls that member with the key stored-callers.key.
call() {
    raftctl "$1" --servers "$(at 1)" --key stored-callers.key --program counter --timeout 60 "${@:2}"
}

# start_waiting_member PREFIX: builds waiting_member.c, and runs it on n1 as the only member, without a key.
start_waiting_member() {
    compile "$1" "${here:?}/programs/0.6.0/waiting_member.c" waiting.o
    link_with "$1" waiting.o waiting
    launch 1 ./waiting n1 1 "$(members 1)"
    patiently raftctl query 0 --servers "$(at 1)"
}

# sql PREFIX URI STATEMENT...: runs the sqlite3 shell with the extension that is installed in PREFIX.
sql() {
    LD_PRELOAD=$1/lib/libdgraft_sqlite_preload.so sqlite3 -bail -init /dev/null "file:$2" "${@:3}"
}

# serve_sqlite N PREFIX [OPTION...]: runs the member of the database mN, which need not have a key.
serve_sqlite() {
    DGRAFT_WITHOUT_KEY=1 launch "$1" "$2/bin/dgraft-sqlite" serve "m$1" "${@:3}"
}

# start_archiver: runs `raftctl archive` on stored-archive, as process 9.
start_archiver() {
    launch 9 raftctl archive stored-archive --every 100ms
    await archive_has files/large
}

archive_has() { # KEY
    raftctl list --files stored-archive 2>&1 | grep -x "$1" >/dev/null
}

# holds N CONDITION: on the status of node N.
holds() {
    { raftctl status --json || true; } | jq -ne "input | any(.servers[].status; .node == $1 and ($2))"
}

# drops_segments N: a snapshot is asked for each time, because the node may not have applied enough for the last one.
drops_segments() {
    holds "$1" '.snapshots.segments_dropped > 0' || { raftctl snapshot --servers "$(at "$1")" && false; }
}

# options COMMAND: from `[-jqV] [-s SERVERS] [--json] [--servers=SERVERS]`.
options() {
    $1 --usage | tr -s '\n ' ' ' | grep -oE '\[--?[^]]*\]' | tr -d '[]' | sed -E "/^-[^- ]+$/{s/^-//;s/./-&\n/g;s/\n$//}" |
        sed -E "/^(-[?V]|--help|--usage|--version)$/d; s/( |=).*/ VALUE/; s/^/option $1 /"
}

# exits <COMMANDS: prints the exit code of each.
exits() {
    local code command
    while read -r command; do
        code=0
        timeout 120 bash -c "$command" >exits.log 2>&1 </dev/null || code=$?
        echo "exit $code $command"
    done
}
