#!/bin/bash
# stored.sh PREFIX [VERSION...]: the dgraft that is installed in PREFIX opens the archives of tests/delivery/compat/stored, or those
# that these versions made, with all their data, and clusters of them become whole. store.sh says what happened to each.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
prefix=$(realpath "$1")
PATH=$prefix/bin:$PATH
cd "$work"

# whole VOTERS: all data are there, so many members vote and have committed all.
whole() {
    raftctl load --check files && raftctl status && raftctl status --json >status.json &&
        jq -e --argjson voters "$1" '[.servers[].status] | length == $voters and (map(.kv.hash) | unique | length == 1) and
            all(.recovering or .repair.under_way or .joint | not) and all(.members | map(select(.role == "voter")) | length == $voters)' status.json
}

# cluster COUNT [OPTION...]: starts so many directories.
cluster() {
    local nodes node
    mapfile -t nodes < <(seq "$1")
    DGRAFT_SERVERS=$(servers "${nodes[@]}")
    for node in "${nodes[@]}"; do start_version "$node" "$prefix/bin" --spares 1 "${@:2}"; done
}

# restore 'COMMAND' N...: makes these nodes of a cluster of three from the backup, which has the files and no other key.
restore() {
    local node command
    read -ra command <<<"$1"
    raftctl list --files stored-backup | sort >keys
    find files -type f | sort | diff - keys || die 'the backup has other keys'
    for node in "${@:2}"; do
        raftctl "${command[@]}" "n$node" --cluster restored --node "$node" --members "$(members 3)" --from stored-backup >format.out
    done
    cluster 3
    patiently whole 3
}

# reports TEXT STEP...: the only member of disk_member.c prints this.
reports() {
    local said
    said=$(./member n1 "${@:2}" 2>>n1.err) || die "the member fails"
    [ "$said" = "$1" ] || die "the member reports '$said', not '$1'"
}

# The cluster's number follows from the restored state, so node 1 accepts the others only if they begin with the same.
check_restored() {
    restore 'restore --skip 1000000' 2 3
    jq -e 'all(.servers[].status; .commit > 1000000)' status.json >/dev/null || die 'the indexes do not continue'
}

# The release has made node 1 of the backup, with a log that counts from entry 1. Its other members never existed.
check_backup() {
    DGRAFT_SERVERS=$(servers 1)
    start_version 1 "$prefix/bin" --spares 1
    patiently raftctl get --local files/large
    raftctl get --local files/large | cmp - files/large || die 'node 1 has another value'
    raftctl list --local | sort | diff - <(find files -type f | sort) || die 'node 1 has other keys'
    stop TERM 1
    mv n1 stored-old
    restore format 1 2 3
}

# had_value INDEX_FILE VALUE [SOURCE]: a restore of n1, or of SOURCE, to that index gives the key `point` this value.
had_value() {
    mv n1 stored-old
    raftctl restore n1 --from "${3:-stored-old}" --to "$(cat "$1")" --cluster again --node 1 --members "$(members 1)" >format.out
    cluster 1 && patiently whole 1
    [ "$(raftctl get point --timeout 60)" = "$2" ] || die "the restore has not gone back to the value $2"
    stop TERM 1
    rm -r n1 && mv stored-old n1
}

# check_kept VALUE: the key `point` has this value now. Only kept segments have its first one.
check_kept() {
    had_value stored-index early
    cluster 1 --keep-log 48h && patiently whole 1
    [ "$(raftctl get point --timeout 60)" = "$1" ] || die 'the node has gone back'
}

# The archive gives both values, and today's archiver continues it.
check_archive() {
    had_value stored-index early stored-archive
    cluster 1 && patiently whole 1
    start_archiver
    raftctl put newer value --timeout 60 | sed 's/.*entry //' >stored-newer-index
    await archive_has newer
    stop TERM 9 1
    had_value stored-newer-index late stored-archive
}

check_recovered() {
    cluster 3 && patiently whole 3
    [ "$(raftctl get point --timeout 60)" = restored ] || die 'a write after the restore is lost'
    jq -e --argjson index "$(cat stored-index)" '$index > 1e9 and all(.servers[].status; .commit > $index and .term > 1e6)' \
        status.json >/dev/null || die 'the skipped indexes or terms are forgotten'
}

# check_both_versions FILE...: these segments have the versions 1 and 2.
check_both_versions() {
    local file
    [ "$(for file; do od -An -tu2 -j4 -N2 "$file"; done | sort -u | grep -v 0 | xargs)" = '1 2' ] ||
        die "not both versions: $*"
    inspects n1 '.verdict == "healthy"'
    had_value stored-later-index later
    check_kept latest
}

# The archive has holes where the newest segment was only allocated.
check_allocated() {
    local segments=(n1/log-*)
    fallocate --length "$(stat -c %s "${segments[-1]}")" "${segments[-1]}" || echo 'this file system keeps the holes'
    cluster 1 && patiently whole 1
    patiently raftctl load files
    stop KILL 1
    cluster 1 && patiently whole 1
}

check_torn() {
    build_member "$prefix" equal support/equal_commands.c
    inspects n1 '.torn_bytes > 0 and .damages == 0'
    [ "$(./equal n1 0 2>n1.err)" = "found $(cat stored-count)" ] || die 'the torn batch is not discarded'
}

has_rows() { # TEXT DATABASE
    [ "$(sql "$prefix" "$2" 'PRAGMA integrity_check' 'SELECT x FROM t' | xargs)" = "ok $1" ] || die "$2 lacks the rows $1"
}

check_sqlite() {
    raftctl log m1.dgraft/raft --decoder 'dgraft-sqlite decode' --decoder-timeout 60 | grep 'COMMIT member=1' >/dev/null ||
        die 'the commands are not decoded'
    dgraft-sqlite export stored-backup stored-saved.db
    has_rows saved stored-saved.db
    dgraft-sqlite restore m1 m2 --id 1 --members "$(members 1)" --wait-ms 60000 >format.out # from the snapshot and the commands
    has_rows 'saved logged' m2
    sql "$prefix" m1 "INSERT INTO t VALUES ('new')" # from the card and the file
    has_rows 'saved logged new' m1
}

# Member 3 runs alone, so only the mark can tell it.
check_suspect() {
    DGRAFT_SERVERS=$(servers 3)
    ! SOURCE=n3 ./member stored-wrong restore 2>refused || die 'a suspect state is restored'
    SOURCE=n1 ./member stored-right restore 2>said || die "$(cat said)"
    start_disk_member 3 serve
    patiently holds 3 '.health.cause == "state_differs" and .health.wrong_from > 0'
}

# restores COUNT OPTION...: `raftctl restore` makes a cluster of one with this count.
restores() {
    raftctl restore stored-new --cluster replica --node 1 --members "$(members 1)" "${@:2}" >format.out 2>&1 || die "$(cat format.out)"
    ID=1 MEMBERS=$(members 1) ./member stored-new report >said 2>&1 || die "$(cat said)"
    grep -q "^count $1 " said || die "a restore with ${*:2} does not give the count $1: $(cat said)"
    rm -r stored-new stored-new.db
}

# inspects PATH CONDITION: on the summary of `raftctl inspect`.
inspects() {
    { raftctl inspect --json "$1" || true; } >said
    jq -ne "any(inputs; .type == \"summary\" and ($2))" said >/dev/null || die "inspect $1: $(tail -n 1 said)"
}

# The log lacks the first 100, so it must not replace the state until that is saved.
check_unsaved() {
    mv n1.db stored-state
    ! ./member n1 report >said 2>&1 || die "the state is built from the log alone: $(cat said)"
    mv stored-state n1.db
    reports 'count 103 applied 1 loaded 0' add save report
}

check_replaced() {
    reports 'count 5 applied 1 loaded 0' add save report
    inspects n1/replaced-* '.verdict == "healthy"'
    restores 100 --from n1/replaced-*
}

check_aside() {
    DGRAFT_SERVERS=$(servers 3)
    start_disk_member 3 serve
    patiently holds 3 '.health.cause == "state_differs" and .health.wrong_from > 0'
    stop TERM 3
    inspects n3/snapshot-* .suspect
    inspects n3/aside.first '.verdict == "healthy"'
    inspects n3/aside.state-* '.verdict == "healthy"'
    inspects n3/aside-log-1 '.last > .commit and .commit > 0'
    restores 2 --from n3/aside.first
    restores 3 --from n3/aside.state-*
    restores 4 --from n3/aside-log-1 --backup n3/aside.first --accept-loss
}

check_stranded() {
    DGRAFT_SERVERS=$(servers 3)
    serve_sqlite 3 "$prefix"
    patiently holds 3 '.health.cause == "state_differs" and .health.wrong_from > 0'
    ! sql "$prefix" 'm3?guest=1&local=1' 'SELECT x FROM t' >said 2>&1 || die 'a diverged copy is read'
    stop TERM 3
    dgraft-sqlite export m3 stored-suspect.db --accept-loss --accept-suspect 2>said || die "$(cat said)"
    has_rows 'saved logged later' stored-suspect.db
    inspects m3.dgraft/aside.1/raft '.verdict == "healthy"'
    dgraft-sqlite export m3.dgraft/aside.1 stored-kept.db --accept-loss 2>said || die "$(cat said)"
    has_rows 'saved logged' stored-kept.db
    dgraft-sqlite restore m3.dgraft/aside.1 m1 --id 1 --members "$(members 1)" --wait-ms 60000 --accept-loss >said 2>&1 ||
        die "$(cat said)"
    has_rows 'saved logged' m1
}

# A retry gets the earlier result only from its stored session. Without that, it is given up or counts again.
check_callers() {
    [ "$(find n1 -name 'log-*' -size -1025k | wc -l)" -ge 2 ] || die 'the archive lacks small segments'
    raftctl key callers stored-cluster.key stored-again.key >/dev/null
    cmp stored-callers.key stored-again.key || die "the callers' key is derived differently"
    start_called_member "$prefix"
    # A snapshot has no replies, so raftctl warns about this one.
    [ "$(call submit add --retry "$(cat stored-saved-ticket)" 2>err)" = 2 ] || die 'the session in the snapshot is lost'
    [ "$(call submit add --retry "$(cat stored-logged-ticket)")" = 5 ] || die 'the session in the log is lost'
    [ "$(printf 'add%200000s' '' | call submit -)" = 6 ] || die 'the log does not continue after its small segments'
    stop TERM 1
    inspects n1 '.verdict == "healthy"'
}

check_stream() {
    local question
    start_waiting_member "$prefix"
    for question in answered refused postponed; do patiently "$here/stream.py" replay stored-$question "$(at 1)"; done
}

# Prints the checksums of the copies that only an operator may delete.
list_copies() {
    find . -type f \( -path '*/aside*' -o -name 'replaced-*' \) -exec sha256sum {} + | sort
}

# check NAME
check() {
    case $1 in
    one | moved | reused) cluster 1 && patiently whole 1 ;;
    upgraded)
        raftctl inspect --records n1 | grep 'UPGRADE to version 2' >/dev/null || die 'the log has no upgrade'
        cluster 1 && patiently whole 1
        jq -e '.servers[0].status | .versions.cluster == 2 and .comparison.load_differs == null' status.json >/dev/null ||
            die 'the version or the digest has changed'
        ;;
    conditions)
        cluster 1 && patiently whole 1
        [ "$(raftctl get lock) $(raftctl get gone --default deleted)" = 'second deleted' ] || die 'a condition has another outcome'
        ;;
    three) cluster 4 && patiently raftctl member add 4=127.83.0.4:7001 && patiently whole 4 ;;
    joined) cluster 4 && patiently whole 4 ;;
    five) cluster 5 && patiently whole 5 ;;
    copy) restore format 1 2 3 ;;
    backup) check_backup ;;
    keys)
        raftctl key show stored-cluster.key | diff stored-numbers - || die 'the keys have other numbers'
        cluster 1 --key stored-cluster.key
        for key in stored-*-client.key; do DGRAFT_KEY=$key patiently whole 1; done
        ;;
    replica)
        build_member "$prefix" counter
        ./counter n1 >counts
        grep -qx "found $(cat stored-count)" counts || die "the replica's count is not $(cat stored-count): $(cat counts)"
        ;;
    kept) check_kept late ;;
    continued) check_both_versions n1/log-* ;;
    outgrown) check_both_versions n1/kept/log-* ;;
    restored | suspect | unsaved | replaced | aside | callers | stream | allocated | torn) "check_$1" ;;
    archive | recovered) "check_$1" ;;
    sqlite | stranded) DGRAFT_WITHOUT_KEY=1 "check_$1" 2> >(grep -v 'there is no key' >&2) ;;
    bookmark) reports 'count 7 applied 1 loaded 0' add report ;;
    lost)
        reports 'count 3 applied 1 loaded 1' report
        reports 'count 3 applied 0 loaded 0' report
        ;;
    crashed)
        raftctl inspect --json n1 | jq -ne 'any(inputs; .interrupted_apply.times >= 2)' >/dev/null || die 'the crashes are forgotten'
        reports 'count 3 applied 1 loaded 0' report
        ;;
    assumed) reports 'count 4 applied 1 loaded 0' add save report ;;
    copying)
        reports 'count 3 applied 1 loaded 1' report
        reports 'count 4 applied 1 loaded 0' add save report
        ;;
    *) die "no check for $1" ;;
    esac
}

[ ! -d "$prefix/include" ] || build_disk_member "$prefix" member
shift
[ $# -gt 0 ] || set -- ''
for version; do
    for archive in "$here/stored/$version"*.tar.xz; do
        name=$(basename "$archive" .tar.xz)
        if [[ $name =~ -(replica|sqlite|bookmark|lost|crashed|suspect|unsaved|replaced|assumed|copying|aside|stranded|callers|stream|torn)$ && ! -d $prefix/include ]]; then
            echo "$name: left out, because $prefix has no headers"
            continue
        fi
        tar --extract --file "$archive"
        list_copies >copies
        mapfile -t marks < <(find . -name assumed.mark -o -name copying.mark)
        check "${name#*-}"
        stop TERM "${!pids[@]}"
        ! list_copies | comm -23 copies - | grep . || die "$name: these files were deleted or changed"
        for mark in "${marks[@]}"; do [ -e "$mark" ] || die "$name: $mark was deleted"; done
        if [[ $name == *-suspect ]]; then
            findings=$(raftctl verify n? --json | jq -r 'select(.severity == "damage") | .kind + " " + .of[0]' || true)
            [ "$findings" = 'suspect n3' ] || die "verify finds: $findings"
        elif [ -e n2 ]; then
            raftctl verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
        fi
        echo "$name: all data, in all directories"
        rm -rf n? n?.db m? m?.dgraft files stored-*
    done
done
