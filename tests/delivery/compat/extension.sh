#!/bin/bash
# extension.sh RELEASE TODAY: three members of a replicated SQLite database are upgraded one by one under load.
# Member 1 is `dgraft-sqlite serve`, and the others are programs that write. Members 1 and 2 each have a guest of either
# version, which keeps its connection. In between, member 3 twice fetches the database from a
# leader of the other version. In the end the members are equal, and have every confirmed row, and none that was
# refused. No member refuses a frame.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1") new=$(realpath "$2")
PATH=$new/bin:$PATH
export LC_ALL=C DGRAFT_KEY=$work/cluster.key
cd "$work"
guests=(4 5 6 7) # in `pids`, after the members
writers=(2 3 "${guests[@]}")
starts=0

# start_writer N PREFIX DATABASE [PARAMETER]
start_writer() {
    starts=$((starts + 1))
    launch "$1" /usr/bin/python3 -B "$here/sql_writer.py" "$2/lib/libdgraft_sqlite.so" \
        "file:$3?vfs=dgraft${4:+&$4}" "$starts"
}

start_member() { # N PREFIX [lost]
    if [ "$1" -eq 1 ]; then
        serve_sqlite 1 "$2" ${3:+--directory-lost}
    else
        start_writer "$1" "$2" "m$1" ${3:+directory_lost=1}
    fi
}

confirmed() { # N
    grep -c '^done' "n$1.out" || true
}

# has_written N COUNT
has_written() {
    kill -0 "${pids[$1]}" || die "writer $1 has ended"
    [ "$(confirmed "$1")" -ge "$2" ]
}

# all_write: every writer gets two more commits confirmed, so one of them began after this call.
all_write() {
    local writer goals=()
    for writer in "${writers[@]}"; do goals[writer]=$(($(confirmed "$writer") + 2)); done
    for writer in "${writers[@]}"; do
        (patiently has_written "$writer" "${goals[writer]}") || die "writer $writer gets nothing done"
    done
}

restart() { # SIGNAL N PREFIX
    check_and_stop "$1" "$2"
    start_member "$2" "$3"
    all_write
    patiently raftctl status
}

# start_guests N: member N gets a guest of each version.
start_guests() {
    start_writer $((2 * $1 + 2)) "$old" "m$1" guest=1
    start_writer $((2 * $1 + 3)) "$new" "m$1" guest=1
}

# refill PREFIX LEADER: member 3 loses its data. The log of an import begins after a snapshot, so it is sent one.
refill() {
    local before
    patiently raftctl transfer "$2"
    before=$(compgen -G "m$2.dgraft/raft/snapshot-*")
    patiently raftctl snapshot --servers "$(at "$2")"
    patiently test ! -e "$before"
    check_and_stop TERM 3
    rm -r m3.dgraft
    start_member 3 "$1" lost
    all_write
    patiently raftctl status
}

"$old/bin/raftctl" key new cluster.key >/dev/null
sqlite3 plain 'CREATE TABLE rows (name PRIMARY KEY, bytes); CREATE TABLE total AS SELECT 0 AS count'
for node in 1 2 3; do
    "$old/bin/dgraft-sqlite" import plain m$node --id $node --members "$(members 3)" --key cluster.key --wait-ms 60000 >import.out
    start_member $node "$old"
done
start_guests 1
start_guests 2
all_write

restart KILL 1 "$new"
refill "$old" 1
restart TERM 3 "$new"
refill "$new" 2
restart TERM 2 "$new"
refuse_nothing 1 2 3
stop TERM "${guests[@]}" 2 3
serve_sqlite 2 "$new"
serve_sqlite 3 "$new"

for node in 1 2 3; do
    sql "$new" "m$node?guest=1" 'SELECT name FROM rows ORDER BY 1' >rows$node
    sql "$old" "m$node?guest=1" 'PRAGMA integrity_check' 'SELECT count - (SELECT count(*) FROM rows) FROM total' .sha3sum >sums$node
    cmp sums1 sums$node || die "members 1 and $node differ"
done
[ "$(head -n 2 sums1 | xargs)" = 'ok 0' ] || die "the database is damaged, or has half a transaction: $(cat sums1)"
sed -n 's/^done //p' n?.out | sort >confirmed
! comm -23 confirmed rows1 | grep . || die 'these confirmed rows are lost'
! cut -d ' ' -f 2 n?.out | sort | comm -13 - rows1 | grep . || die 'these refused rows are stored'
patiently raftctl status
! grep -E 'differ|damaged' n?.err || die 'a member does not trust its state'
stop TERM 1 2 3
raftctl verify m?.dgraft/raft >verify.out || die "verify: $(tail -n 5 verify.out)"
echo "$(wc -l <confirmed) commits of members and guests of both versions: all there, on three equal members"
