#!/bin/bash
# replicas.sh RELEASE TODAY upgrade|found|bus|survey|python: programs of replica.h, built with the release and with this
# tree, are one cluster. No member refuses a frame.
# Every member submits and reads all the time, and checks each answer (programs/0.1.1/replica_member.c).
#
#   upgrade  three members of the release are upgraded one by one; each version forwards to a leader of the other
#   found    with a key: members of both versions found a cluster, lose their directories, and are added
#   bus, survey  as `upgrade`, over that transport of nng (programs/0.8.0/nng_member.c)
#   python   as `upgrade`, with each version's Python package and shared library (programs/0.9.0/replica_member.py)
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
program=programs/0.1.1/replica_member.c
if [[ $3 == bus || $3 == survey ]]; then
    program=programs/0.8.0/nng_member.c
    export CARRIER=$3
fi

# wrap_python PREFIX TREE PROGRAM
wrap_python() {
    printf '#!/bin/bash\nPYTHONPATH=%q DGRAFT_LIBRARY=%q exec /usr/bin/python3 -B %q "$@"\n' "$2/tools/python" \
        "$1/lib/libdgraft_shared.so.0" "$here/programs/0.9.0/replica_member.py" >"$3"
    chmod +x "$3"
}

if [ "$3" = python ]; then
    wrap_python "$release" "$release/tree" old
    wrap_python "$today" "$here/../../.." new
else
    build_member "$release" old $program
    build_member "$today" new $program
fi
size=3 key=''
declare -A version=()

# latest N COLUMN: of the member's newest line "counted COUNT leader ID members NUMBER"; 0 before the first.
latest() {
    awk -v column="$2" '$1 == "counted" && NF == 6 { value = $column } END { print value + 0 }' "n$1.out"
}

# launch_member N VERSION [lost]
launch_member() {
    version[$1]=$2
    launch "$1" "./$2" "n$1" "$1" "$(members $size)" "$key" "${@:3}"
}

counted() { # N COUNT
    kill -0 "${pids[$1]}" || die "member $1 of the ${version[$1]} version has ended"
    [ "$(latest "$1" 2)" -ge "$2" ] && [ "$(latest "$1" 6)" -le $size ]
}

# all_count: every member gets three more commands done.
all_count() {
    local node
    declare -A goal=()
    for node in "${!pids[@]}"; do goal[$node]=$(($(latest "$node" 2) + 3)); done
    for node in "${!pids[@]}"; do
        (patiently counted "$node" "${goal[$node]}") || die "member $node of the ${version[$node]} version does not count"
    done
}

restart() { # N VERSION
    check_and_stop TERM "$1"
    launch_member "$@"
    all_count
}

# led_by VERSION: restarts leaders until all members have had commands done under one of this version.
led_by() {
    local leader tries
    for ((tries = 0; tries < 20; tries++)); do
        leader=$(latest 1 4)
        all_count
        if [ "$leader" -ne 0 ] && [ "$(latest 1 4)" = "$leader" ]; then
            [ "${version[$leader]}" != "$1" ] || return 0
            restart "$leader" "${version[$leader]}"
        fi
    done
    die "no member of the $1 version leads"
}

if [ "$3" != found ]; then
    for node in 1 2 3; do launch_member $node old; done
    all_count
    restart 1 new
    led_by old
    restart 2 new
    led_by new
    restart 3 new
else
    key=cluster.key
    "$release/bin/raftctl" key new $key >/dev/null
    export DGRAFT_KEY=$key
    # Member 1 founds the cluster and is asked first, so each version gets that number once.
    for pair in 'old new' 'new old'; do
        read -r first second <<<"$pair"
        [ ${#pids[@]} -eq 0 ] || check_and_stop KILL "${!pids[@]}"
        rm -rf n? n?.*
        size=3
        launch_member 1 "$first"
        launch_member 2 "$second"
        launch_member 3 "$second"
        all_count
        # A new directory, and a new member, with others that are all of the other version.
        check_and_stop TERM 1
        rm -rf n1
        launch_member 1 "$first" lost
        all_count
        size=4
        for node in 1 2 3; do restart $node "$second"; done
        launch_member 4 "$first"
        all_count
    done
fi

check_and_stop KILL "${!pids[@]}" # the last member would wait for the answer to its command
# Each start finds the count at which the member ended.
for out in n?.out; do
    awk '$1 == "found" && $2 != count + 0 { exit 1 } { count = $2 }' "$out" || die "$out: a start found another count"
done
raftctl verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
echo "$(cat n?.out | grep -c counted) commands of members of both versions, each applied once"
