#!/bin/bash
# refuse.sh TODAY 0.2.0 RELEASE...: once the version of a cluster's commands was raised, the releases refuse its
# directories as too new because of `state`, and change nothing. Until then they refuse only the segments.
#
# TODAY and RELEASE are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
today=$(realpath "$1")/bin
mapfile -t releases < <(realpath "${@:3}")
PATH=$today:$PATH
cd "$work"
options=(--spares 0 --snapshot-tail 1)

# refused DIRECTORY WHAT [FILE]: they call this file too new, by default `state`.
refused() {
    local release
    list_contents "$1" >before
    for release in "${releases[@]}"; do
        ! timeout 60 "$release/bin/raftd" "$1" --listen "$(at 9)" >said 2>&1 || die "$2: $release starts"
        grep -q "/${3:-state}.* newer" said || die "$2: $release does not call it too new: $(cat said)"
        list_contents "$1" | diff before - || die "$2: $release has changed the directory"
    done
}

# The only member.
DGRAFT_SERVERS=$(servers 1)
found 1 "$today" "${options[@]}" --election-timeout 100
patiently raftctl put key 1
raftctl snapshot >/dev/null
patiently compgen -G 'n1/snapshot-*'
stop KILL 1
refused n1 'before the upgrade' log-
start_version 1 "$today" "${options[@]}"
patiently raftctl upgrade
stop KILL 1
refused n1 'killed after the entry'
raftctl log n1 2>&1 | grep 'UPGRADE to version 2' >/dev/null || die 'raftctl log does not show the entry'
raftctl format n2 --cluster again --node 1 --members "$(members 1)" --from n1 >format.out
refused n2 restored
rm -rf n? flight?

# Members of three. Node 3 misses the entry, and gets a snapshot.
DGRAFT_SERVERS=$(servers 1 2 3)
found 3 "$today" "${options[@]}"
patiently raftctl put key 1
stop TERM 3
cp -r n3 behind
start_version 3 "$today" "${options[@]}"
patiently raftctl upgrade
patiently raftctl put key 2
patiently holds 1 '.versions.cluster == 2'
stop TERM 1 2 3
refused n1 'closed after later entries'
for node in 1 2; do start_version $node "$today" "${options[@]}"; done
head -c 1000000 /dev/zero >large
for _ in {1..10}; do patiently raftctl put large @large; done # a segment holds 8 MiB
for node in 1 2; do patiently drops_segments $node; done
rm -rf n3
mv behind n3
start_version 3 "$today" "${options[@]}"
patiently compgen -G 'n3/snapshot-*'
stop KILL 3 2 1
refused n3 'killed after receiving a snapshot'
refused n2 'killed after dropping the entry'

# A cluster that continues an old log is too new for 0.2.0, too.
releases+=("$(realpath "$2")")
raftctl restore again --from n2 --accept-loss --cluster again --node 1 --members "1=$(at 9)" >/dev/null
refused again 'restored'
echo 'directories are refused unchanged, and after an upgrade because of their state'
