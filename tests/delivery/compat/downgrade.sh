#!/bin/bash
# downgrade.sh RELEASE TODAY: follows "Going back" of docs/upgrading.md while clients write. Three nodes of the release
# are upgraded, and write entries and snapshots. Then one after the other is stopped, and the release's raftd starts on
# the same directory. Every write succeeds, and is there at the end. No node finds damage or refuses a frame.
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
old=$(realpath "$1")/bin new=$(realpath "$2")/bin
# Under this load a busy machine may delay a node by more than the usual election timeout, again and again.
options=(--snapshot-every 200 --snapshot-tail 20 --election-timeout 1000)
PATH=$new:$PATH
cd "$work"

change_version() { # N BIN
    check_and_stop TERM "$1"
    start_version "$1" "$2" "${options[@]}"
    patiently "$2/raftctl" status --wait
}

found 3 "$old" "${options[@]}"
patiently settled "$old"
start_writers "$old" "$new"
for node in 1 2 3; do change_version $node "$new"; done
for node in 1 2 3; do patiently holds $node '.snapshots.made > 0'; done

for node in 1 2 3; do change_version $node "$old"; done
check_writes "$old"
patiently settled "$old"
check_and_stop TERM 1 2 3
! grep -iE 'recovering|forg[eo]t|damage|differ' n?.err || die 'a node does not trust its directory'
"$old/raftctl" verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
echo "$(find [abc]-* -type f | wc -l) writes while the nodes were upgraded and went back: all there"
