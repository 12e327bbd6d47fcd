#!/bin/bash
# family.sh RAFTCTL RAFTD: on a host that has IPv6 only on loopback, a node over nng starts at [::1], or its error names
# that family.
set -eu
if [ "${FAMILY_NAMESPACE:-}" != $$ ]; then
    user=()
    [ "$EUID" -eq 0 ] || user=(--user --map-root-user)
    FAMILY_NAMESPACE=$$ exec unshare "${user[@]}" --net "$0" "$@"
fi
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
ip link set lo up
ip address add 192.0.2.1/24 dev lo
"$1" format "$work/n1" --cluster demo --node 1 --members '1=[::1]:7001' >/dev/null
timeout 3 "$2" "$work/n1" --carrier bus >"$work/log" 2>&1 || true
grep -Eq 'error: .*IPv6|node 1 leads' "$work/log" || { cat "$work/log" && exit 1; }
