#!/bin/bash
# steps.sh RELEASE TODAY: follows "Before you upgrade" of CHANGELOG.md with clusters of the release that rely on its
# defaults. Without each step today's version refuses and names it; with the step, the data is there.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
# shellcheck source=tests/delivery/compat/writers.sh
source "$here/writers.sh"
old=$(realpath "$1") new=$(realpath "$2")
PATH=$new/bin:$PATH
cd "$work"

refuses() { # WORDS COMMAND...
    ! "${@:2}" >refusal 2>&1 || die "this has run: ${*:2}"
    grep -q -- "$1" refusal || die "the refusal lacks \"$1\": $(cat refusal)"
}

notes_unused_lease() {
    raftctl status --json | jq -e 'any(.. | objects; .cause? == "lease_unused")'
}

uses_lease() {
    settled "$new/bin" && ! notes_unused_lease
}

# The variable is set while the release still runs. An upgraded leader has no lease beside the release's members.
upgrade_without_key() {
    local node options=(--leases 200 --election-timeout 1000 --leaders 1)
    export DGRAFT_WITHOUT_KEY=loopback
    found 3 "$old/bin" "${options[@]}"
    patiently settled "$old/bin"
    start_writers "$old/bin" "$new/bin"
    for node in 1 2 3; do
        check_and_stop TERM $node
        refuses DGRAFT_WITHOUT_KEY=loopback env -u DGRAFT_WITHOUT_KEY raftd n$node
        start_version $node "$new/bin" "${options[@]}"
        patiently raftctl status --wait
        [ $node = 3 ] || patiently notes_unused_lease
    done

    patiently uses_lease
    check_writes "$new/bin"
    check_and_stop TERM 1 2 3
    rm -r n1 n2 n3
}

build_variant() { # PREFIX PROGRAM SED_SCRIPT
    sed "$3" "$here/programs/0.3.0/disk_member.c" >"$2.c"
    compile "$1" "$2.c" "$2.o" && link_with "$1" "$2.o" "$2"
}

start_member() { # N PROGRAM STEP...
    : >"n$1.out"
    ID=$1 MEMBERS=$(members 3) launch "$1" "./$2" "n$1" "${@:3}" report serve
}

# The program has no `is_empty`, and has dropped its name.
upgrade_forgetful_program() {
    local node is_empty='static bool is_empty(void *state) { return ((struct counter *)state)->stored.count == 0; }'
    build_variant "$old" released ''
    build_variant "$new" forgetful ''
    build_variant "$new" unnamed '/\.program = /d'
    build_variant "$new" complete "s/^int main/$is_empty\n&/; s/\.clear = clear/&, .is_empty = is_empty/"
    for node in 1 2 3; do start_member $node released add; done
    for node in 1 2 3; do ready $node count; done

    for node in 1 2 3; do
        stop $node
        refuses 'set the option .program.' env ID=$node MEMBERS="$(members 3)" ./unnamed n$node report
        start_member $node forgetful
        ready $node 'count 3 '
    done

    stop 3
    rm -r n3 n3.db
    refuses 'Define .is_empty.' env ID=3 MEMBERS="$(members 3)" ./forgetful n3 report
    patiently raftctl format n3 --node 3 --replace "$(servers 1 2)"
    refuses 'Define .is_empty.' env ID=3 MEMBERS="$(members 3)" ./forgetful n3 report
    start_member 3 complete
    ready 3 'count 3 '
    stop 1 2 3
}

put_index() { # KEY
    patiently raftctl status --wait
    raftctl put "$1" value | grep -o '[0-9]*$'
}

restore_all() { # BIN
    local node
    check_and_stop TERM 1 2 3
    for node in 1 2 3; do
        rm -r n$node
        "$1/raftctl" restore n$node --from nightly --cluster again --node $node --members "$(members 3)" >restore.out
        [ "$1" = "$old/bin" ] || refuses 'newer version' timeout 20 "$old/bin/raftd" n$node
        start_version $node "$1"
    done
}

# A cluster that the release has restored is upgraded member by member, and then restored twice from the same backup.
# The release refuses those directories until their cluster has begun.
restore_again() {
    local node before index
    rm -rf n1 n2 n3
    found 3 "$old/bin"
    put_index first >/dev/null
    "$old/bin/raftctl" backup nightly >backup.out
    restore_all "$old/bin"
    before=$(put_index restored)
    for node in 1 2 3 restore restore; do
        if [ $node = restore ]; then
            restore_all "$new/bin"
        else
            check_and_stop TERM $node
            start_version $node "$new/bin"
        fi
        index=$(put_index "after-$node")
        [ "$index" -gt "$before" ] || die "the index has fallen from $before to $index"
        [ "$(raftctl get first)" = value ] || die 'the data of the backup is missing'
        before=$index
    done

    restore_all "$new/bin"
    patiently raftctl status --wait
    stop KILL 1 2 3
    for node in 1 2 3; do start_version $node "$old/bin"; done
    [ "$(put_index back)" -gt "$before" ] || die 'the release does not continue the restored cluster'
    check_and_stop TERM 1 2 3
}

upgrade_without_key
upgrade_forgetful_program
restore_again
echo 'every step is needed, and is enough'
