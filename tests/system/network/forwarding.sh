# shellcheck shell=bash
# shellcheck disable=SC2154 # tests/system/network/one sets build and pids
# Cases in which a follower of a program with replica.h forwards thousands of commands at once. They must be done in
# order, cost no election, and be stored once (tests/system/cluster/forwarded_load.c).

# start_members MEMBERS LISTEN [KEY_FILE]: one on each of three hosts.
start_members() {
    local n
    for n in 1 2 3; do
        launch_on $n "$build/tests/system/cluster/forwarded_load" $n "$1" "$2" 3000 "${@:3}"
    done
    for n in 1 2 3; do ready $n '^leader'; done
}

has_passed() {
    grep -q passed "n$1.out" || [ -s "n$1.err" ]
}

load_a_follower() {
    local follower begun=$SECONDS
    follower=$(($(sed -n 's/^leader //p' n1.out) % 3 + 1))
    kill -USR1 "${pids[$follower]}"
    patiently has_passed $follower
    grep -q passed n$follower.out || die "member $follower"
    echo "member $follower forwarded its commands in $((SECONDS - begun)) s"
}

# over_slow_links RATE QUEUE [KEY_FILE]
over_slow_links() {
    own_names
    hosts_behind_switches
    start_members 1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001 0.0.0.0:7001 "${@:3}"
    shape "$1" "$2"
    load_a_follower
}

# The queue holds twelve seconds.
case_forwarding_over_a_long_queue() {
    over_slow_links 1mbit 1500k
}

# The queue holds five packets, and the members have a key.
case_forwarding_over_a_short_queue() {
    raftctl key new cluster.key
    over_slow_links 1mbit 8k cluster.key
}

case_forwarding_through_translation() {
    own_names
    translated_hosts
    start_members 1=10.96.0.1:7001,2=10.96.0.2:7001,3=10.96.0.3:7001 0.0.0.0:7001
    load_a_follower
}

# The links have the smallest MTU that IPv6 allows.
case_forwarding_over_ipv6() {
    local n
    own_names
    hosts 3
    for n in 1 2 3; do
        ip -n h$n link set eth0 mtu 1280
        ip -n h$n address add fd00:9::$n/64 dev eth0 nodad
    done
    start_members '1=[fd00:9::1]:7001,2=[fd00:9::2]:7001,3=[fd00:9::3]:7001' '[::]:7001'
    load_a_follower
}
