#!/bin/bash
# mixed.sh PREFIX...: three members of the architectures that are installed in these folders form one cluster with a key.
# Each is killed in turn under a load, and its directory is started by the next architecture. No confirmed write is lost.
# Then each architecture makes a backup, and the next one restores it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
mapfile -t prefixes < <(realpath "$@")
cd "$work"

# on NUMBER PROGRAM ARGUMENT...: runs a program of that architecture; the numbers wrap around.
on() {
    "${prefixes[$1 % ${#prefixes[@]}]}/bin/$2" "${@:3}"
}

start_on() { # NUMBER NODE
    launch "$2" "${prefixes[$1 % ${#prefixes[@]}]}/bin/raftd" "n$2" --key key --spares 0 --snapshot-every 25 \
        --election-timeout 1000
}

# Writes new keys until the file `enough` exists, and lists those that were confirmed.
write_keys() {
    local count=0
    while [ ! -e enough ]; do
        count=$((count + 1))
        if on 0 raftctl put "key$count" "value$count" --timeout 30 >/dev/null 2>&1; then echo "key$count" >>confirmed; fi
        sleep 0.02
    done
}

await_health() { # NUMBER
    local said
    said=$(on "$1" raftctl status --wait --timeout 60 2>&1) || die "$said"
}

expect_confirmed() { # NUMBER
    on "$1" raftctl list --timeout 60 | sort >listed
    [ -z "$(sort confirmed | comm -23 - listed)" ] || die "confirmed keys are missing at ${prefixes[$1 % ${#prefixes[@]}]}"
}

export DGRAFT_KEY=key
on 0 raftctl key new key >/dev/null
for node in 1 2 3; do
    on $node raftctl format n$node --cluster mixed --node $node --members "$(members 3)" >/dev/null
    start_on $node $node
done
await_health 0
write_keys &
writer=$!

kills=$((3 * ${#prefixes[@]}))
for ((kill = 0; kill < kills; kill++)); do
    node=$((kill % 3 + 1))
    stop KILL $node
    sleep 1
    start_on $((node + kill / 3 + 1)) $node
    await_health "$kill"
done
touch enough
wait $writer
[ "$(wc -l <confirmed)" -ge $kills ] || die 'hardly any write was confirmed'

for number in "${!prefixes[@]}"; do
    expect_confirmed "$number"
    on "$number" raftctl backup "backup$number" --timeout 60 >/dev/null 2>&1
done
for node in 1 2 3; do stop TERM $node; done

DGRAFT_SERVERS=$(servers 1)
for number in "${!prefixes[@]}"; do
    [ "$number" != 0 ] || for other in "${!prefixes[@]}"; do on "$other" raftctl verify n1 n2 n3 >/dev/null; done
    rm -r n1
    on $((number + 1)) raftctl restore n1 --cluster "again$number" --node 1 --members "$(members 1)" --from "backup$number" >/dev/null
    start_on $((number + 1)) 1
    expect_confirmed "$number"
    stop TERM 1
done
echo "${#prefixes[@]} architectures, $kills kills: all $(wc -l <confirmed) confirmed writes are there, also in each backup"
