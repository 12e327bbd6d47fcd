#!/bin/bash
# tests/system/wireshark/calls.sh: the dissector shows callers' requests and their answers. The frames are written here
# as docs/wire-format.md describes them, without checksums, so that rare and invalid ones are among them. Some
# are also sent as items of a TCP stream.
set -uo pipefail
here=$(cd "$(dirname "$0")/../../.." && pwd) || exit 1
# shellcheck source=tests/support/harness.sh
source "$here/tests/support/harness.sh"
make_work
cd "$work" || exit 1
OPEN=0x6467000a CLOSE=0x6467000b SUBMIT=0x6467000c QUERY=0x6467000d LOG=0x6467000f EVENTS=0x64670010
OK=1 REFUSED=5

# number BYTES VALUE: little-endian, in hexadecimal.
number() {
    local i
    for ((i = 0; i < $1; i++)); do printf %02x $(($2 >> 8 * i & 255)); done
}

# frame TYPE BODY: a line for text2pcap.
frame() {
    local body=$2
    while ((${#body} % 16)); do body+="00"; done
    printf '64677266%s%s0100%s%088d%s\n' "$(number 4 $((64 + ${#body} / 2)))" "$(number 8 0)" "$(number 2 "$1")" 0 "$body" |
        sed 's/../ &/g; s/^/0000/'
}

# request KIND PAYLOAD
request() {
    frame 32 "$(number 8 7)$(number 8 9)$(number 4 $((${#2} / 2)))$(number 4 "$1")$2"
}

# answer KIND RESULT INDEX PAYLOAD
answer() {
    frame 33 "$(number 8 7)$(number 8 9)$(number 8 "$3")$(number 4 $((${#4} / 2)))$(number 4 "$1")$(number 4 "$2")$(number 4 1)$4"
}

# shows FRAME FILTER: adds a frame to the capture, which must match the filter.
filters=()
shows() {
    echo "$1" >>calls.txt
    filters+=("(frame.number == $((${#filters[@]} + 1)) && ${2//@/dgraft.call})")
}

shows "$(request $OPEN 0500000000000000)" "@ == $OPEN && @.program == 5 && !@.version && !dgraft.malformed"
shows "$(request $CLOSE '')" "@ == $CLOSE && !dgraft.malformed"
shows "$(request $SUBMIT 0500000002000000616464)" '@.version == 2 && @.command == 61:64:64 && !dgraft.malformed'
shows "$(request $QUERY 0000000000000000676574)" '@.question == 67:65:74 && !dgraft.malformed'
shows "$(request $QUERY 0000000000000000)" "@ == $QUERY && !@.question && !dgraft.malformed"
shows "$(request $SUBMIT 05)" dgraft.malformed
shows "$(answer $SUBMIT $OK 4 0000000002000000010203)" '@.result == 01:02 && @.reply == 03 && @.reply_lost == 0'
shows "$(answer $SUBMIT $OK 4 0200000000000000)" '@.reply_lost == 1 && @.result_lost == 0 && !@.result'
shows "$(answer $SUBMIT $OK 4 000000000200000001)" dgraft.malformed
shows "$(answer $QUERY $OK 0 3432)" '@.reply == 34:32'
shows "$(answer $OPEN $REFUSED 0 6e6f)" '@.refusal == "declined" && @.why == "no"'
shows "$(answer $SUBMIT $REFUSED 1 6e6f)" '@.refusal == "rejected" && @.why == "no"'
shows "$(answer $SUBMIT $REFUSED 2 03000000)" '@.refusal == "outdated" && @.version == 3'
cursor=$(number 8 5)$(number 8 42)
shows "$(request $LOG "$cursor$(number 8 1)$(number 8 0)")" '@.fingerprint == 5 && @.after == 42 && !@.program'
shows "$(request $EVENTS "$cursor$(number 8 50)$(number 8 7)612f")" '@.due == 50 && @.program == 7 && @.prefix == 61:2f'
shows "$(request $EVENTS "$cursor")" dgraft.malformed
shows "$(answer $EVENTS $OK 0 "$cursor$(number 8 43)0102")" '@.through == 42 && @.newest == 43 && @.page == 01:02'
shows "$(answer $EVENTS $OK 0 "$cursor")" dgraft.malformed
shows "$(answer $EVENTS $REFUSED 5 '')" '@.refusal == "queued"'
shows "$(answer $EVENTS $REFUSED 6 6e6f)" '@.refusal == "no feed" && @.why == "no"'

# Wireshark 4.4 loads no scripts for root: tshark runs as nobody, or in a namespace without root.
chmod a+rx . && cp "$here/tools/wireshark/dgraft.lua" . && chmod a+r dgraft.lua || exit 1
nobody=(env HOME="$work" setpriv --reuid 65534 --regid 65534 --clear-groups)
"${nobody[@]}" true 2>/dev/null || nobody=(env HOME="$work" unshare --user)

# check_capture OPTION: checks the capture as UDP (-u) or TCP (-T), and begins another.
check_capture() {
    local any i
    text2pcap -q "$1" 40000,7001 calls.txt calls.pcapng >out 2>&1 || die "text2pcap: $(cat out)"
    any=$(printf ' || %s' "${filters[@]}")
    "${nobody[@]}" tshark -X lua_script:dgraft.lua -r - -T fields -e frame.number -Y "!_ws.lua.error && (${any:4})" \
        <calls.pcapng >shown 2>shark.err || die "tshark: $(cat shark.err)"
    for i in "${!filters[@]}"; do
        grep -qx $((i + 1)) shown || die "no packet has ${filters[i]}"
    done
    echo "${#filters[@]} packets of callers dissected ($1)"
    filters=()
    rm calls.txt
}
check_capture -u

# item LINE: the datagram of such a line as an item, in hexadecimal.
item() {
    local bytes=${1:4}
    bytes=${bytes// /}
    printf '64677374%s%s' "$(number 4 $((${#bytes} / 2)))" "$bytes"
    for ((i = ${#bytes}; i % 16; i += 2)); do printf 00; done
}

segment() {
    sed 's/../ &/g; s/^/0000/' <<<"$1"
}

close=$(item "$(request $CLOSE '')")
query=$(item "$(request $QUERY 0000000000000000676574)")
sealed=$(item "00006467736c$(number 8 1)$(printf %082d 0)") # 53 bytes, so that it needs padding
shows "$(segment "$(item 0000)")" 'dgraft_tcp.length == 0 && !dgraft.malformed'
shows "$(segment "$sealed$close${query:0:6}")" "dgraft_tcp.length == 53 && dgraft.sealed && @ == $CLOSE && !dgraft.malformed"
shows "$(segment "${query:6:60}")" '!dgraft'
shows "$(segment "${query:66}")" '@.question == 67:65:74 && !dgraft.malformed'
shows "$(segment "$(item 00006467726f00000000)")" 'dgraft_tcp.length == 8 && !dgraft.malformed'
shows "$(segment "${close:0:12}0200${close:16}")" "dgraft_tcp.member == 2 && @ == $CLOSE && !dgraft.malformed"
shows "$(segment "$(item 0000010203)")" 'dgraft_tcp.length == 3 && dgraft.malformed'
shows "$(segment "64677374$(number 4 65001)")" '!dgraft_tcp.length && dgraft.malformed'
check_capture -T
