#!/bin/bash
# store.sh PREFIX VERSION NAME...: has the dgraft that is installed in PREFIX make the archives stored/VERSION-NAME.tar.xz, which
# later versions must open (stored.sh). A release makes all that it can.
#
#   one      a cluster of one: a snapshot, and a log that begins behind it
#   three    node 1 ended well; 2 was killed within a write; 3 has a damaged entry; 4 was made to join, and never started
#   five     nodes 1 to 3 ended well; 4 has a new disk, and 5 is an initial member: neither was ever started
#   copy     the backup of 0.1.0, which has no command for it: a copy of the stopped only voter's directory
# From 0.1.1:
#   joined   nodes 1, 2 and 4 ended well, and 4 had joined; 3 is an initial member that was never started.
#            `state` has version 3
#   moved    a cluster of one, whose log and snapshot name a member by an address of more than 63 characters (member list
#            version 2); a file `moved` replaces that. Only 0.1.1 accepts this address
#   reused   a cluster of one that was killed while it wrote over old segments, with one as its next segment and one as a spare
#   keys     a cluster of one, a file with two keys, a clients' key for each, and what `raftctl key show` prints
#   backup   a backup, and node 1 of a cluster of three that was formatted from it
#   replica  the directory of programs/0.1.1/replica_member.c, with a saved state and later commands
# From 0.2.0:
#   upgraded a cluster of one with an UPGRADE entry, a session table of version 2 with a digest, `state` of version 4, and
#            an `apply.mark`
#   conditions  a cluster of one with conditions that held and failed, before and after a snapshot
# From 0.3.0:
#   restored a backup, and node 1 of a cluster of three that was restored from it with `--skip`: `state` has version 5
#   kept     a cluster of one with kept segments, the only ones that have the first value of the key `point`
#   sqlite   a replicated database with a card, a snapshot and later commits, and a backup from between them
# and of programs/0.3.0/disk_member.c, each with its state:
#   bookmark a saved state, later commands, and a `sessions.cache`
#   lost     the state is wrong, its bookmark is the newest, and there is a `lost.mark`
#   crashed  `apply.mark` says that two starts have ended in `apply`
#   suspect  three members; 3 has saved a wrong state, was outvoted, and has a `suspect.mark`
# From 0.4.0, of the same program:
#   unsaved  a cluster of one that began with data and could not save it, so it has an `unsaved.mark`
#   replaced a start has replaced a state without a bookmark, and kept it as `replaced-*`; there is a `rebuilt.mark`
# Only 0.4.0 can make these, the last one with replicated SQLite:
#   assumed  a directory of 0.3.0 whose missing state was rebuilt from the log, with an `assumed.mark` and an `empty.mark`
#   copying  a start has ended in `save` for a half loaded state, and left a `lost.mark` and a `copying.mark`
#   aside    member 3 of three has taken a suspect snapshot, and kept `aside.first`, `aside.state-*` and `aside-log-1`
#   stranded member 3 of three has taken a suspect snapshot, and kept its files as `aside.1`; it has a `reserve`
# From 0.5.0:
#   callers  the directory of programs/0.5.0/called_member.c, with small segments, and with one caller's session in its
#            snapshot and another in its log; their tickets, the cluster's key and the callers' key
# From 0.6.0:
#   stream   the directory of programs/0.6.0/waiting_member.c, and both directions of three TCP connections to it: of a
#            question that is answered, one that is refused, and one that is postponed
# From 0.8.0:
#   allocated  a cluster of one that was killed while it wrote into a segment that was only allocated, and never zeroed
# Only 0.8.0 can make this one:
#   torn     the directory of support/equal_commands.c. Its last batch ends in older records, as after a power failure in
#            a reused segment, and yet has the right CRC32C. `stored-count` is the count without that batch
# From 0.9.0, both continued from 0.8.0's `kept`:
#   continued  the log has segments of the versions 1 and 2, and the kept ones have version 1
#   outgrown   the kept segments have both versions, and only they have the third value of the key `point`
# From 0.10.0, whose `kept` has a `kept/clock`:
#   archive    a cluster of one, and its archive: a backup, and pieces with two values of the key `point`
#   recovered  a cluster of three that was restored from an archive with the default skip, and has run since
#
# From 0.10.0 on, a new cluster waits for all initial members, so `five` and `joined` cannot be made.
#
# Each also has the files that were loaded into it, as `files`.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
prefix=$(realpath "$1") version=$2
PATH=$prefix/bin:$PATH
cd "$work"
mkdir files
for number in {1..30}; do echo "number $number" >"files/$number"; done
printf 'large%.0s' {1..200000} >files/large

# offset NODE SELECT: where in its newest segment the last batch or record lies that jq selects.
offset() {
    raftctl inspect --json --records "n$1" | jq -r "select($2) | \"\(.path) \(.offset)\"" | tail -n 1
}

# alone [OPTION...]: starts a cluster of one, and loads the files.
alone() {
    DGRAFT_SERVERS=$(servers 1)
    found 1 "$prefix/bin" "$@"
    patiently raftctl load files
}

make_one() {
    alone --snapshot-tail 1
    for _ in {1..10}; do raftctl load files/large; done # a segment holds 8 MiB
    raftctl snapshot
    patiently holds 1 '.snapshots.segments_dropped > 0'
    raftctl load files
    stop TERM 1
}

make_three() {
    local file at
    found 3 "$prefix/bin"
    patiently raftctl load files
    raftctl format n4 --node 4 --join "$DGRAFT_SERVERS"
    stop KILL 2
    stop TERM 1 3
    read -r file at < <(offset 2 '.type == "batch"')
    dd if=/dev/zero of="$file" bs=1 seek=$((at + 100)) count=400 conv=notrunc status=none
    read -r file at < <(offset 3 '.type == "record" and .kind == "COMMAND"')
    printf '\xff' | dd of="$file" bs=1 seek=$((at + 41)) conv=notrunc status=none
}

make_five() {
    for node in {1..5}; do raftctl format "n$node" --cluster compat --node "$node" --members "$(members 5)"; done
    for node in {1..4}; do start_version "$node" "$prefix/bin"; done
    patiently raftctl load files
    stop TERM 4
    rm -rf n4
    patiently raftctl format n4 --node 4 --replace "$DGRAFT_SERVERS"
    stop TERM 1 2 3
}

make_copy() {
    alone --spares 0
    raftctl put deleted value
    raftctl snapshot
    patiently holds 1 '.snapshots.made > 0'
    raftctl delete deleted
    stop TERM 1
    mv n1 stored-backup
}

make_joined() {
    DGRAFT_SERVERS=$(servers 1 2 4)
    for node in {1..3}; do raftctl format "n$node" --cluster compat --node "$node" --members "$(members 3)"; done
    for node in 1 2; do start_version "$node" "$prefix/bin"; done
    patiently raftctl load files
    raftctl format n4 --node 4 --join "$DGRAFT_SERVERS"
    start_version 4 "$prefix/bin"
    patiently raftctl member add 4=127.83.0.4:7001
    patiently holds 1 'any(.members[]; .id == 4 and .role == "voter")'
    stop TERM 1 2 4
}

make_moved() {
    alone
    patiently raftctl member move 1="$(printf '0%.0s' {1..60})177.0123.0.1:7001" # octal numbers: 127.83.0.1
    raftctl snapshot
    patiently holds 1 '.snapshots.made > 0'
    stop TERM 1
    raftctl member move n1 1=127.83.0.1:7001
}

reuses_or_writes() {
    reuses 1 && return
    raftctl load files/large || die 'a write has failed'
    return 1
}

# It reuses a segment only if it drops one before it has filled a new spare, which may take long on a busy machine.
make_reused() {
    alone --snapshot-every 2 --snapshot-tail 1 --spares 1 --scrub 0 # the scrubber would hold the segment open
    patience=600 await reuses_or_writes
    for _ in {1..8}; do raftctl load files/large; done
    raftctl load files
    patience=600 await reuses_or_writes
    stop KILL 1
}

make_keys() {
    for key in first second; do
        raftctl key new $key.key
        raftctl key client $key.key stored-$key-client.key
    done
    (umask 077 && cat first.key second.key >stored-cluster.key)
    raftctl key show stored-cluster.key >stored-numbers
    DGRAFT_KEY=stored-first-client.key alone --key stored-cluster.key
    stop TERM 1
}

make_backup() {
    alone
    raftctl put deleted value
    raftctl delete deleted
    raftctl backup stored-backup
    stop TERM 1
    rm -rf n1
    raftctl format n1 --cluster restored --node 1 --members "$(members 3)" --from stored-backup
}

make_replica() {
    build_member "$prefix" member
    ./member n1 large >/dev/null
    ./member n1 | tail -n 1 | cut -d ' ' -f 2 >stored-count
    ls n1/snapshot-*
}

make_upgraded() {
    alone
    patiently raftctl upgrade 2
    raftctl snapshot
    patiently holds 1 '.snapshots.made > 0'
    raftctl load files
    stop TERM 1
}

make_conditions() {
    alone
    patiently raftctl upgrade 2
    raftctl put lock first --if-absent
    raftctl snapshot
    patiently holds 1 '.snapshots.made > 0'
    raftctl put lock second --if-value first
    raftctl put lock thief --if-absent || [ $? -eq 3 ]
    raftctl put gone soon --if-absent
    raftctl delete gone --if-value soon
    raftctl delete lock --if-value first || [ $? -eq 3 ]
    stop TERM 1
}

make_restored() {
    alone
    raftctl backup stored-backup
    stop TERM 1
    rm -rf n1
    raftctl restore n1 --cluster restored --node 1 --members "$(members 3)" --from stored-backup --skip 1000000
}

make_kept() {
    alone --keep-log 48h --snapshot-tail 1 --spares 0
    raftctl put point early | sed 's/.*entry //' >stored-index
    raftctl put point late
    for _ in {1..10}; do raftctl load files/large; done # a segment holds 8 MiB
    patiently drops_segments 1
    patiently holds 1 ".snapshots.compacted > $(cat stored-index) and .snapshots.kept_segments > 0"
    stop TERM 1
}

make_sqlite() {
    DGRAFT_SERVERS=$(servers 1)
    serve_sqlite 1 "$prefix" --id 1 --members "$(members 1)" --keep-log 1h --wait-ms 60000
    patiently sql "$prefix" 'm1?vfs=dgraft&guest=1' "CREATE TABLE t AS SELECT 'saved' AS x"
    raftctl snapshot
    patiently compgen -G 'm1.dgraft/raft/snapshot-*'
    raftctl backup stored-backup
    sql "$prefix" m1 "INSERT INTO t VALUES ('logged')" 'INSERT INTO t VALUES (zeroblob(3000000))' 'DELETE FROM t WHERE rowid = 3' VACUUM
    stop TERM 1
}

make_bookmark() {
    build_disk_member "$prefix" member
    ./member n1 add add save large large large add
    ls n1/sessions.cache n1/members.mark
}

make_lost() {
    build_disk_member "$prefix" member
    ./member n1 add add save add lose
    ls n1/lost.mark
}

make_crashed() {
    build_disk_member "$prefix" member
    ./member n1 add add crash
    for _ in 1 2; do ./member n1 crash; done
}

# Member 3 must save before the members have compared themselves. If it is too late for that, run this again.
make_suspect() {
    build_disk_member "$prefix" member
    for node in 1 2; do start_disk_member $node serve; done
    start_disk_member 3 add flaw add save serve
    patiently test -e n3/suspect.mark
    stop TERM 3 2 1
    ls n3/snapshot-*
}

# give_state COUNT: the state of member 1 gets a count below 256, and has no bookmark.
give_state() {
    printf %b "\\x$(printf %x "$1")" >n1.db
}

make_unsaved() {
    build_disk_member "$prefix" member
    give_state 100
    FAULT=save-fails ./member n1 add add
    ls n1/unsaved.mark
}

make_replaced() {
    build_disk_member "$prefix" member
    ./member n1 add add save add lose
    ./member n1 report
    give_state 100
    ./member n1 add
    ls n1/rebuilt.mark
    compgen -G 'n1/replaced-*'
}

make_assumed() {
    build_disk_member "$prefix" member
    tar --extract --file "$here/stored/0.3.0-crashed.tar.xz" n1
    ./member n1 report
    ls n1/assumed.mark n1/empty.mark
}

make_copying() {
    build_disk_member "$prefix" member
    ./member n1 add add save add lose
    give_state 1
    FAULT=save-crashes ./member n1 report
    ls n1/lost.mark n1/copying.mark
}

# Member 3 ends with a count of 2 in its snapshot, 3 in its state and 4 in its log. The others load a wrong state, and drop
# the entries that it then lacks. If its log has recorded the last commit, it needs no `aside.state-*`: run this again.
make_aside() {
    local node steps
    build_disk_member "$prefix" member
    for node in 1 2; do start_disk_member $node serve; done
    start_disk_member 3 add add save add crash
    reap 3 0
    DGRAFT_SERVERS=$(servers 1 2)
    for node in 1 2; do
        patiently raftctl snapshot --servers "$(at $node)"
        patiently compgen -G "n$node/snapshot-*"
    done
    stop TERM 1 2
    rm n1.db n2.db
    mapfile -t steps < <(printf 'add\n%.0s' {1..1100} && printf 'large\n%.0s' {1..60})
    FAULT=load-differs SAVE_AFTER_MIB=1 start_disk_member 1 "${steps[@]}" report serve
    FAULT=load-differs SAVE_AFTER_MIB=1 start_disk_member 2 serve
    ready 1 count
    for node in 1 2; do patiently holds $node '.snapshots.compacted > 20'; done
    start_disk_member 3 report serve
    ready 3 count
    stop TERM 3 2 1
    rm -r n[12] n[12].db
    ls n3/suspect.mark n3/aside.first n3/aside-log-1/state
    compgen -G 'n3/aside.state-*'
}

# The release's wrong_digest.c gives member 1 another digest once the file `wrong` exists.
make_stranded() {
    local node statements options=(--members "$(members 3)" --save-after-mib 1 --wait-ms 60000)
    gcc -D_GNU_SOURCE -shared -fPIC -I"$prefix/include" -I"$(dirname "$(find "$prefix/tree/tools" -name sql_rules.h)")" \
        "$prefix/tree/tests/system/sqlite/preloaded/wrong_digest.c" -o wrong_digest.so
    LD_PRELOAD=$work/wrong_digest.so serve_sqlite 1 "$prefix" --id 1 "${options[@]}"
    for node in 2 3; do serve_sqlite $node "$prefix" --id $node "${options[@]}"; done
    patiently sql "$prefix" 'm2?vfs=dgraft&guest=1' "CREATE TABLE t AS SELECT 'saved' AS x"
    patiently raftctl status
    touch wrong
    sql "$prefix" 'm2?guest=1' 'CREATE TABLE large AS SELECT 1 AS x'
    patiently grep minority n1.err
    stop TERM 3 # gives it a checkpoint, so that its next start writes to the same file
    serve_sqlite 3 "$prefix"
    patiently raftctl transfer 3
    sql "$prefix" 'm3?guest=1' "INSERT INTO t VALUES ('logged')"
    stop KILL 3
    patiently sql "$prefix" 'm2?guest=1' "INSERT INTO t VALUES ('later')"
    mapfile -t statements < <(printf 'UPDATE large SET x = %d\n' {2..1100} &&
        printf "UPDATE large SET x = printf('%%.900000c', '%s')\n" {a..z} {A..Z} {0..9})
    sql "$prefix" 'm2?guest=1' "${statements[@]}"
    patiently grep 'had to save its .* state' n1.err
    stop TERM 2
    serve_sqlite 3 "$prefix"
    patiently sql "$prefix" 'm3?guest=1' 'SELECT x FROM t'
    stop TERM 3 1
    rm -r m[12] m[12].dgraft
    ls m3.dgraft/aside.1/raft/state m3.dgraft/reserve
}

# leave_unknown COUNT: prints the ticket of a command that is applied, with this count, after its caller has given up.
leave_unknown() {
    touch hold
    call submit add --timeout 2 || [ $? -eq 4 ]
    rm hold
    [ "$(call query count)" = "$1" ] || die "the command has not arrived; run this again"
}

make_callers() {
    raftctl key new stored-cluster.key
    raftctl key callers stored-cluster.key stored-callers.key
    start_called_member "$prefix"
    call submit add
    leave_unknown 2 >stored-saved-ticket
    raftctl snapshot --servers "$(at 1)" --key stored-cluster.key
    patiently compgen -G 'n1/snapshot-*'
    for _ in 1 2; do printf 'add%20000s' '' | call submit -; done # the first segment holds 32 KiB
    leave_unknown 5 >stored-logged-ticket
    stop TERM 1
}

make_stream() {
    start_waiting_member "$prefix"
    raftctl submit add --servers "$(at 1)" --timeout 60
    "$here/stream.py" record stored-answered "$(at 1)" raftctl query 1
    "$here/stream.py" record stored-refused "$(at 1)" raftctl query nonsense
    "$here/stream.py" record stored-postponed "$(at 1)" raftctl query 2 --timeout 0.5
    stop TERM 1
}

make_allocated() {
    local segments
    alone --spares 0
    for _ in {1..9}; do raftctl load files/large; done # a segment holds 8 MiB
    stop KILL 1
    segments=(n1/log-*)
    [[ $(filefrag -v "${segments[-1]}") == *unwritten* ]] || die 'the segment was not only allocated; try ext4 or XFS'
}

# A record of 48 bytes adds the same to its batch's CRC32C as any other with that payload. So the tear is at a page that
# begins with a record's header or with its payload.
make_torn() {
    local file end first older at
    build_member "$prefix" equal support/equal_commands.c
    raftctl format n1 --cluster compat --node 1 --members "$(members 1)"
    ./equal n1 3
    raftctl inspect --json --records n1 | jq -c 'select(.type == "batch")' | tail -n 2 >batches
    jq -se 'all(.count == 500)' batches || die 'the rounds were not one batch each; run this again'
    read -r file end first older < <(jq -sr '"\(.[1] | "\(.path) \(.offset + .length) \(.first)") \(.[0].length)"' batches)

    at=$((end / 4096 * 4096))
    until [[ $(((end - at) % 48)) == [08] && $((end - at)) -gt 48 ]]; do at=$((at - 4096)); done
    dd if="$file" of="$file" bs=1 skip=$((at - older)) seek=$at count=$((end - at)) conv=notrunc status=none
    echo $((first - 3)) >stored-count # the first two entries are no commands
    cp -a n1 trial
    ! ./equal trial 0 || die 'the release notices the tear'
}

# continue_kept: runs on the directory that 0.8.0 has left, and gives the key `point` a third value.
continue_kept() {
    DGRAFT_SERVERS=$(servers 1)
    tar --extract --file "$here/stored/0.8.0-kept.tar.xz"
    start_version 1 "$prefix/bin" --keep-log 87600h --snapshot-tail 1 --spares 0
    raftctl put point later --timeout 60 | sed 's/.*entry //' >stored-later-index
    raftctl put point latest
}

make_continued() {
    continue_kept
    stop KILL 1
}

make_outgrown() {
    continue_kept
    for _ in {1..10}; do raftctl load files/large; done # a segment holds 8 MiB
    raftctl snapshot
    patiently holds 1 ".snapshots.compacted > $(cat stored-later-index)"
    stop TERM 1
}

make_archive() {
    alone
    start_archiver
    raftctl put point early | sed 's/.*entry //' >stored-index
    await archive_has point
    raftctl put point late
    raftctl put last value
    await archive_has last
    stop TERM 9 1
}

make_recovered() {
    local node
    make_archive
    rm -r n1
    DGRAFT_SERVERS=$(servers 1 2 3)
    for node in 1 2 3; do
        raftctl restore "n$node" --from stored-archive --cluster restored --node "$node" --members "$(members 3)"
        start_version "$node" "$prefix/bin"
    done
    raftctl put point restored --timeout 60 | sed 's/.*entry //' >stored-index
    patiently settled "$prefix/bin"
    stop TERM 1 2 3
    rm -r stored-archive
}

shopt -s nullglob
for name in "${@:3}"; do
    DGRAFT_SERVERS=$(servers 1 2 3)
    "make_$name"
    # Segments are mostly zeros, which take no room here.
    tar --create --sparse --hole-detection=raw --sort=name --owner=0 --group=0 n? n?.db m? m?.dgraft stored-* files |
        xz -9e >"$here/stored/$version-$name.tar.xz"
    rm -rf n? n?.db m? m?.dgraft stored-* flight?
done
