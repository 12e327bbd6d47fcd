#!/bin/bash
# tests/system/wireshark/run.sh BUILD: a cluster of three talks, over udp and over a bus, dumpcap listens, and Wireshark's
# dissector and `raftctl decode` must say the same of every frame, and nothing that is malformed.
#
# It runs in a network namespace of its own: nobody else is heard, and no right to listen to others is needed.
set -uo pipefail
here=$(cd "$(dirname "$0")/../../.." && pwd) || exit 1
build=$(realpath "$1") || exit 1
raftctl=$build/tools/raftctl/raftctl
raftd=$build/tools/raftd/raftd
if [ -z "${DGRAFT_NAMESPACE:-}" ]; then
    users=()
    [ "$(id -u)" -eq 0 ] || users=(--user --map-root-user)
    DGRAFT_NAMESPACE=own exec unshare "${users[@]}" --net -- "$0" "$build"
fi
ip link set lo mtu 1500 up || exit 1
# shellcheck source=tests/support/harness.sh
source "$here/tests/support/harness.sh"
make_work
cd "$work" || exit 1

listening() {
    [ -s "$transport.pcapng" ]
}

# dumpcap writes in batches. It has written all earlier packets once its file has a packet from 127.0.0.1 to 127.69.78.68.
has_written_all() {
    (: </dev/tcp/127.69.78.68/7000)
    LC_ALL=C grep -qaP '\x7f\x00\x00\x01\x7fEND' "$transport.pcapng"
}

# Wireshark 4.4 loads no scripts for root: tshark runs as nobody, or in a namespace without root.
chmod a+rx . && cp "$here/tools/wireshark/dgraft.lua" . && chmod a+r dgraft.lua || exit 1
nobody=(env HOME="$work" setpriv --reuid 65534 --regid 65534 --clear-groups)
"${nobody[@]}" true 2>/dev/null || nobody=(env HOME="$work" unshare --user)

# shark OPTION...: what tshark says of the capture.
shark() {
    "${nobody[@]}" tshark -X lua_script:dgraft.lua -r - "$@" <"$transport.pcapng" 2>shark.err
}

record() {
    local node
    rm -rf n1 n2 n3
    dumpcap -q -i lo -B 64 -w "$transport.pcapng" 2>dumpcap.err & # 64 MiB hold all that comes while it does not run
    local listener=$!
    patiently listening
    for node in 1 2 3; do
        "$raftctl" format n$node --cluster shark --node $node --members "$(members 3)" >out || die 'format'
        begin $node --carrier "${transport%-*}" "${key[@]}"
    done
    DGRAFT_SERVERS=$(servers 1 2 3)
    export DGRAFT_SERVERS
    patiently "$raftctl" status
    "$raftctl" put small value -t 60 >out 2>put.err && head -c 200000 /dev/urandom >large &&
        "$raftctl" put large - -t 60 <large >out 2>put.err && "$raftctl" get small -t 60 >out 2>put.err || die 'put and get'
    if [ "$transport" = udp ]; then
        head -c 3000 large | "$raftctl" put burst - -t 60 >out 2>put.err
        "$raftctl" put small other --if-absent -t 60 >out 2>put.err
    fi
    stop 1 2 3
    patiently has_written_all
    kill -INT "$listener" && wait "$listener"
}

frames=0
key=()
for transport in udp bus; do
    record
    odd=$(shark -Y 'dgraft.malformed || _ws.malformed || _ws.lua.error || (udp && !dgraft)' | head -n 5)
    [ -z "$odd" ] || die "the dissector finds fault, over $transport: $odd"
    # Frames of the transports over nng are in TCP streams, which `raftctl decode` does not read: it has the
    # clients' there.
    # Nor does it read what a message of ICMP quotes: clients ask before the servers listen.
    shark -Y 'udp && !icmp' -T fields -E 'aggregator=|' -e dgraft.text | tr '|' '\n' | grep . >"$transport.shark"
    "$raftctl" decode --json "$transport.pcapng" 2>decode.err >decode.json || die "raftctl decode: $(tail -n 1 decode.err)"
    sed -E '/"type":"PIECE/d; s/,"([a-z]+_name|condition)":"[^"]*"//g; s/^.*"type":"([A-Z_]+)"/\1/; s/,"([a-z_]+)":/ \1=/g; s/["}]//g' decode.json >"$transport.raftctl"
    cmp "$transport.shark" "$transport.raftctl" || { diff "$transport.shark" "$transport.raftctl" | head && die 'the two differ'; }
    [ "$(grep -c ^CLIENT_ "$transport.shark")" -ge 6 ] || die 'clients were not heard'
    # What the run did must be there: an election, the small and the large command.
    for wanted in 'dgraft.type == 4' 'dgraft.type == 7 && dgraft.record.kind == 1 && dgraft.record.payload_bytes > 200000' \
        'dgraft.type == 7 && dgraft.record.kind == 1 && dgraft.record.payload_bytes < 100' 'dgraft.type == 8'; do
        [ -n "$(shark -Y "$wanted" | head -n 1)" ] || die "no packet over $transport has $wanted"
    done
    if [ $transport = udp ]; then
        grep -q '"type":"PIECE".*"message":1,.*"burst":1' decode.json || die 'raftctl decode does not show the burst'
        grep -q 'of burst 1, which completes it: APPEND' < <(shark -Y 'dgraft.fragment.burst == 1') ||
            die 'the dissector does not show the burst'
        grep -q 'PUT_IF_ABSENT.*"condition":"failed"' decode.json || die 'raftctl decode does not show the failed condition'
        grep -q 'PUT_IF_ABSENT condition=failed' < <(shark) || die 'the dissector does not show the failed condition'
    fi
    here_frames=$(shark -T fields -E 'aggregator=|' -e dgraft.text | tr '|' '\n' | grep -c .)
    echo "$transport: $here_frames frames, $(wc -l <"$transport.raftctl") of them compared"
    frames=$((frames + here_frames))
done

# Sealed: nobody sees more than that it is; with the key all of it is there.
"$raftctl" key new cluster.key >out || die 'key'
export DGRAFT_KEY=$work/cluster.key
key=(--key cluster.key)
transport=udp-sealed
record
[ -z "$(shark -Y 'dgraft.frame || dgraft.malformed || (udp && !dgraft.sealed && !dgraft.probe)' | head -n 5)" ] || die 'sealed datagrams say more than they should'
for version in 1 2; do # nodes change to the faster cipher once they have heard each other
    [ -n "$(shark -Y "dgraft.sealed.version == $version" | head -n 1)" ] || ! grep -qw pclmulqdq /proc/cpuinfo ||
        die "nothing is sealed as version $version"
done
"$raftctl" decode $transport.pcapng >out 2>decode.err && ! grep -v SEALED out || die 'decoded without a key'
id=$("$raftctl" inspect n1 | sed -nE 's/^ *cluster id ([0-9a-f]{16}).*/\1/p')
"$raftctl" decode --key cluster.key --cluster-id "$id" $transport.pcapng >out 2>decode.err || die "sealed: $(tail -n 1 decode.err)"
for wanted in VOTE_REQUEST APPEND APPEND_ACK CLIENT_REQUEST CLIENT_ANSWER; do
    grep -q " $wanted " out || die "no $wanted under the seals"
done
echo "$frames frames of a cluster dissected, none malformed; sealed ones opened with the key"
