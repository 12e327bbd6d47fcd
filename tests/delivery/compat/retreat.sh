#!/bin/bash
# retreat.sh RELEASE TODAY raftd|memory|disk|sqlite: follows "Going back" of docs/upgrading.md, with three members and
# with one. The program is raftd, docs/examples/service.c, programs/0.3.0/disk_member.c or replicated SQLite. No write is
# lost. Before that, the release refuses each upgraded directory as too new, and changes no byte of it.
#
# RELEASE and TODAY are folders that dgraft was installed into. Functions stand in for systemd.
# shellcheck disable=SC2317 # the recipes call these functions
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1") new=$(realpath "$2") kind=$3 docs=$here/../../../docs
installed=() # the prefix on each member's machine
export DGRAFT_KEY=$work/app.key
cd "$work"
"$old/bin/raftctl" key new app.key >/dev/null

# Machines

# on N: makes the machine of member N the current one, with the variables of the manual.
# shellcheck disable=SC2034 # the recipes use them
on() {
    n=$1 id=$1 dir=n$1 db=m$1 owner=$(id -un) unit=member
    case $kind in
    raftd) program=("${installed[n]}/bin/raftd" "$dir" --listen "$(at "$n")" --key app.key --keep-log 48h --snapshot-tail 1) ;;
    memory) program=(env MEMBERS="$members" "./program-${installed[n]##*/}" "$dir" "$n") ;;
    disk) program=(env ID="$n" MEMBERS="$members" "./program-${installed[n]##*/}" "$dir") ;;
    sqlite) program=("${installed[n]}/bin/dgraft-sqlite" serve "$db") ;;
    esac
}

install_version() { # PREFIX
    installed[n]=$1
    on "$n"
}

systemctl() {
    case $1:$kind in
    stop:* | disable:*) stop TERM "$n" ;;
    *:disk) launch "$n" "${program[@]}" serve ;;
    *) launch "$n" "${program[@]}" ;;
    esac
}

systemd-escape() {
    true
}

# An operator repeats a command that has met an election.
raftctl() {
    patiently "${installed[n]}/bin/raftctl" "$@"
}

dgraft-sqlite() {
    "${installed[n]}/bin/dgraft-sqlite" "$@"
}

# follow PAGE HEADING NUMBER: runs that block of commands of a section, on the current machine.
follow() {
    local block
    # shellcheck disable=SC2016 # the backquotes are Markdown's
    block=$(HEADING=$2 NUMBER=$3 perl -0777 -ne '($section) = /^#+ \Q$ENV{HEADING}\E\n(.*?)(^##|\z)/ms;
        print(($section =~ /^```sh\n(.*?)^```$/gms)[$ENV{NUMBER} - 1])' "$docs/$1.md")
    [ -n "$block" ] || die "$1.md has no block $3 under '$2'"
    eval "${block/a:7001/$(at $((n % 3 + 1)))}" >>out 2>>err || die "on member $n: $block"
}

# The program

# with_step STEP: disk_member.c takes its orders at its start.
with_step() {
    systemctl stop
    "${program[@]}" "$1" >out 2>>"n$n.err" || die "the step $1 fails"
    systemctl start
}

# write: adds one to the count, through the current member.
write() {
    writes=$((writes + 1))
    case $kind in
    raftd) raftctl put "key$writes" value ;;
    memory) "$new/bin/raftctl" submit add --timeout 60 >out ;;
    disk) with_step add ;;
    sqlite) patiently sql "${installed[n]}" "$db?guest=1" "REPLACE INTO t (rowid) VALUES ($writes)" ;;
    esac
    raftctl status --wait
}

check_count() {
    local count
    case $kind in
    raftd) raftctl list && count=$(grep -c '^key' patiently.out) ;;
    memory) raftctl query sum && count=$(cat patiently.out) ;;
    disk) with_step report && count=$(cut -d ' ' -f 2 out) ;;
    sqlite) patiently sql "${installed[n]}" "$db?guest=1" 'SELECT count(*) FROM t' && count=$(cat patiently.out) ;;
    esac
    [ "$count" = $writes ] || die "member $n has $count of $writes writes"
    raftctl status --wait
}

# check_refusals: the release neither starts on the current member's files, nor restores a part of them.
check_refusals() {
    local files=("$dir") restore=("$old/bin/raftctl" restore trial --cluster trial --node 1 --members "$(members 1)")
    install_version "$old"
    case $kind in
    disk) files+=("$dir.db") ;;
    sqlite) files=("$db" "$db.dgraft") ;;
    esac

    list_contents "${files[@]}" >before
    is_too_new "${program[@]}"
    if [ "$kind" = sqlite ]; then
        is_too_new "$old/bin/dgraft-sqlite" export "$db" trial
    else
        is_too_new "${restore[@]}" --from "$dir" --accept-loss
        is_too_new "${restore[@]}" --from "$dir" --accept-loss --backup before.backup
    fi
    [ ! -e trial ] || die 'a refused restore has left files'
    list_contents "${files[@]}" | diff before - || die "the release has changed the files of member $n"
    install_version "$new"
}

# found_and_upgrade COUNT: a cluster of the release is upgraded. Member 1 is killed once, and the others are closed.
found_and_upgrade() {
    local node
    members=$(members "$1") writes=0
    mapfile -t nodes < <(seq "$1")
    DGRAFT_SERVERS=$(servers "${nodes[@]}")
    for node in "${nodes[@]}"; do
        installed[node]=$old
        on "$node"
        [ "$kind" != raftd ] || raftctl format "$dir" --cluster compat --node "$n" --members "$members"
        if [ "$kind" = sqlite ]; then
            sqlite3 "$db" 'CREATE TABLE t (x)'
            follow sqlite 'Move a database in' 1
        else
            systemctl start
        fi
    done
    raftctl status --wait
    write
    raftctl backup before.backup

    for node in "${nodes[@]}"; do
        on "$node"
        systemctl stop
        install_version "$new"
        systemctl start
        raftctl status --wait
        write
        if [ "$n" -eq 1 ]; then stop KILL 1; else systemctl stop; fi
        check_refusals
        systemctl start
        raftctl status --wait
    done
    raftctl snapshot
    write
}

# The two ways

move_database_aside() {
    [ "$kind" != disk ] || mv "$dir.db" "$dir.db.newer"
}

go_back_in_cluster() {
    if [ "$kind" = sqlite ]; then
        follow upgrading 'Replicated SQLite' 1
        install_version "$old"
        rm "n$n.err"
        launch "$n" "$old/bin/dgraft-sqlite" serve --as-owner --directory-lost "$db"
        await grep -q ready "n$n.err"
        stop INT "$n"
        systemctl start
        raftctl status --servers "$db" --wait
    else
        follow upgrading 'Three or more voters' 1
        move_database_aside
        install_version "$old"
        follow upgrading 'Three or more voters' 2
    fi
}

go_back_alone() {
    if [ "$kind" = sqlite ]; then
        follow sqlite-operations 'Go back to a plain file' 1
        install_version "$old"
        rm "$db.plain"
        follow sqlite 'Move a database in' 1
    else
        follow upgrading 'One or two voters' 1
        follow upgrading 'One or two voters' 2
        move_database_aside
        install_version "$old"
        follow upgrading 'One or two voters' 3
    fi
    raftctl status --wait
}

case $kind in
memory) source=../../../docs/examples/service.c ;;
disk) source=programs/0.3.0/disk_member.c && unset DGRAFT_KEY ;;
*) source='' ;;
esac
for prefix in "$old" "$new"; do [ -z "$source" ] || build_member "$prefix" "program-${prefix##*/}" "$source"; done

found_and_upgrade 3
for node in 3 2 1; do
    on $node
    go_back_in_cluster
    write
done
check_count
stop TERM 1 2 3
rm -rf n[1-3] n[1-3].{newer,db*} m[1-3] m[1-3].*

found_and_upgrade 1
go_back_alone
write
check_count
stop TERM 1
echo "$kind: the release refuses upgraded directories unchanged, and gets all writes by both ways back"
