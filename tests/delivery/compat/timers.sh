#!/bin/bash
# timers.sh RELEASE TODAY: today's member leads two of the release, which tell it no time of day. They apply the
# commands of its `next_due`, and one is noticed to be gone. No member refuses a frame.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"

# launch_member N PREFIX TREE
launch_member() {
    PYTHONPATH=$3/tools/python DGRAFT_LIBRARY=$2/lib/libdgraft_shared.so.0 \
        launch "$1" /usr/bin/python3 -B "$here/timers.py" "n$1" "$1" "$(members 3)"
}

release=$(realpath "$1") today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
launch_member 1 "$today" "$here/../../.."
for node in 2 3; do launch_member $node "$release" "$release/tree"; done
for node in 1 2 3; do await grep -qx heard n$node.out; done

check_and_stop KILL 3
for node in 1 2; do await grep -qx 'gone 3' n$node.out; done
check_and_stop KILL 2 1
