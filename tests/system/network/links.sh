# shellcheck shell=bash
# shellcheck disable=SC2154 # tests/system/network/one sets raftd
# Cases with three hosts (hosts.sh) that each send through a slow link. Transfers over such links must complete, and
# must not overrun the link's queue. Their bytes and elections are only printed, because a pause of any process adds to
# both. The simulator limits them (T-LINK in tests/protocol/sim/acts/sim_transfers.c).

# Three hosts for `shape`. The limit is in a switch, where the sender's socket does not notice it.
hosts_behind_switches() {
    local n
    hosts 3
    for n in 1 2 3; do
        ip link add switch$n type bridge
        ip link add name up$n type veth peer name down$n
        ip link set port$n master switch$n
        ip link set up$n master switch$n up
        ip link set down$n master bridge0 up
        ip link set switch$n up
    done
}

# shape [RATE QUEUE]: limits what each host sends, or removes the limit.
shape() {
    local n
    for n in 1 2 3; do
        tc qdisc del dev up$n root 2>/dev/null || true
        [ $# = 0 ] || tc qdisc add dev up$n root tbf rate "$1" burst 16k limit "$2"
    done
}

start_on_host() {
    launch_on "$1" "$raftd" "n$1" "${node_options[@]}"
}

# ask_node N COMMAND...: raftctl on host N, for node N only.
ask_node() { on "$1" raftctl "${@:2}" --servers "10.9.0.$1:7001"; }
applied_on() { { ask_node "$1" status 2>/dev/null || true; } | awk -v n="$1" '$1 == n && $7 ~ /^[0-9]+$/ { print $7 }'; }
# The leader answers each status, too, and that counts as sent: so it is asked rarely.
has_caught_up() { [ "0$(applied_on "$1")" -ge "$2" ] || { sleep 0.5 && false; }; }
elections() { cat n?.err | grep -c 'is now leader'; }
bytes_from_leader() { ip -s -j link show port1 | jq '.[0].stats64.rx.bytes'; }
find_goal() { goal=$(applied_on 1) && [ -n "$goal" ]; }
node_1_leads() { ask_node 1 transfer 1 && ask_node 1 put leads 1; }

# has_dropped_the_log N INDEX: node N's log begins after this entry. If not, the node is asked for a snapshot.
has_dropped_the_log() {
    { ask_node "$1" status --node "$1" --json || true; } |
        jq -e "any(.servers[].status; .node == $1 and .snapshots.compacted > $2)" || { ask_node "$1" snapshot && false; }
}

# Prints the state of the leader's queue until the limit is removed.
watch_queue() {
    while tc -s -j qdisc show dev up1 | grep tbf; do sleep 0.2; done
}

# transfer NAME BYTES COMMAND...: runs the command on slow links, and waits until both followers have applied `goal`.
transfer() {
    local before elected begun sent watcher
    patiently node_1_leads
    sleep 1 # a link that becomes slow in the middle of a burst is another matter
    shape "${link[@]}"
    before=$(bytes_from_leader) elected=$(elections) begun=$SECONDS
    watch_queue >queue &
    watcher=$!
    "${@:3}" >transfer.out 2>&1 || die "$1: $(cat transfer.out)"
    patiently find_goal
    patiently has_caught_up 2 "$goal"
    patiently has_caught_up 3 "$goal"
    sent=$(($(bytes_from_leader) - before)) elected=$(($(elections) - elected))
    echo "$1: $sent bytes for $2 in $((SECONDS - begun)) s, $elected elections"
    tc -s -j qdisc show dev up1 >last
    shape
    wait $watcher
    jq -cs 'add | {backlog: map(.backlog) | max} + (last | {packets, drops})' queue last | tee counts
    jq -e "$bound" counts >/dev/null || die "$1 has overrun the queue"
}

# transfers RATE QUEUE BOUND BYTES [OPTION...]: a large command, a backlog of small ones and a snapshot, of about BYTES
# each. BOUND is a condition for jq on the queue's `packets`, `drops` and longest `backlog` in bytes.
transfers() {
    local n goal link=("$1" "$2") bound=$3 bytes=$4 node_options=(--snapshot-tail 1 "${@:5}")
    own_names
    hosts_behind_switches
    for n in 1 2 3; do
        raftctl format n$n --cluster slow --node $n --members 1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001
        start_on_host $n
    done
    head -c "$bytes" /dev/urandom >value
    mkdir small
    split -b 1000 -a 4 value small/
    transfer 'a large command' $((2 * bytes)) ask_node 1 put large @value --timeout 60
    stop KILL 3
    ask_node 1 load small --timeout 60
    transfer 'catching up' $((bytes * 11 / 10)) start_on_host 3 # each entry has a key and headers, too
    stop KILL 3
    ask_node 1 put large @value --timeout 60
    patiently node_1_leads # its entry is the tail that a snapshot leaves
    for n in 1 2; do patiently has_dropped_the_log $n "$goal"; done
    transfer 'a snapshot' "$(cat n1/snapshot-* | wc -c)" start_on_host 3
    patiently grep -q 'installed the snapshot' n3.err
}

# The queue holds 1,000 packets, as is usual on Linux: more than two seconds. The leader keeps about 40 kB in
# it, and 900 kB without its window. The bound leaves a margin of over ten times for what a pause makes it send again.
case_a_slow_link_has_a_long_queue() {
    transfers 5mbit 1500k '.backlog < 500000' 1000000 --election-timeout 500
}

# The queue holds five packets, and the cluster has a key.
case_a_slow_link_has_a_short_queue() {
    raftctl key new cluster.key
    export DGRAFT_KEY=$PWD/cluster.key
    transfers 5mbit 8k '.drops * 10 <= .packets' 1000000 --election-timeout 500 --key cluster.key
}

# writes_while_node_3_catches_up INDEX: small writes must not fail, and the leader must not send much more than is needed.
writes_while_node_3_catches_up() {
    local before sent
    patiently node_1_leads
    shape 20mbit 100k
    before=$(bytes_from_leader)
    start_on_host 3
    for _ in {1..120}; do
        ask_node 1 put small 1 --timeout 3 || die 'a write has failed while node 3 caught up'
        ! has_caught_up 3 "$1" || break
    done
    has_caught_up 3 "$1" || die 'node 3 has not caught up'
    sent=$(($(bytes_from_leader) - before))
    shape
    echo "$sent bytes were sent"
    [ $sent -lt 20000000 ] || die 'the leader has sent 6 MB to each of two followers nearly twice'
}

# Node 3 catches up over the bus: first from the log, then from a snapshot.
case_one_member_catches_up_over_nng() {
    local n goal node_options=(--carrier bus --snapshot-tail 1 --election-timeout 2000)
    own_names
    hosts_behind_switches
    for n in 1 2 3; do
        raftctl format n$n --cluster slow --node $n --members 1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001
        start_on_host $n
    done
    mkdir values
    head -c 6000000 /dev/urandom | split -b 1000000 - values/
    for n in log snapshot; do
        patiently node_1_leads
        stop KILL 3
        ask_node 1 load values --timeout 60
        patiently find_goal
        if [ $n = snapshot ]; then
            patiently node_1_leads # its entry is the tail that a snapshot leaves
            patiently has_dropped_the_log 1 $((goal - 1))
        fi
        writes_while_node_3_catches_up "$goal"
    done
    grep -q 'installed the snapshot' n3.err
}
