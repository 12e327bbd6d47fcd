# shellcheck shell=bash
# The harness with members at 127.83.0.1:7001, 127.83.0.2:7001, and so on. It is for tests that need a host for each
# member, or whose stored files name these addresses.
#
# Where namespaces are permitted the script runs in some of its own, so that several can run at the same time.
# Elsewhere they take turns, because all use the same addresses.

if [ -z "${DGRAFT_NODES:-}" ]; then
    apart=(unshare --net --mount)
    [ "$(id -u)" -eq 0 ] || apart=(unshare --user --map-root-user --net --mount)
    export DGRAFT_NODES=together
    if "${apart[@]}" ip link set lo up 2>/dev/null; then
        DGRAFT_NODES=apart exec "${apart[@]}" -- "$0" "$@"
    fi
    exec 8<"${BASH_SOURCE[0]}" && flock 8
fi
[ "$DGRAFT_NODES" = together ] || ip link set lo up

# shellcheck source=tests/support/harness.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../support/harness.sh"
subnet=127.83.0
patience=60
make_work
trap 'echo "${BASH_SOURCE[0]}: line $LINENO ended with $?" >&2' ERR
DGRAFT_SERVERS=$(servers 1 2 3)
export DGRAFT_SERVERS
