# shellcheck shell=bash
# shellcheck disable=SC2154 # tests/system/network/one sets build
# Cases in which every host accepts UDP_SEGMENT, but such a batch is dropped silently if it is larger than the MTU.
# Single datagrams arrive. All calls must still be done, although slowly.

drop_batches() { # HOST...
    local n
    for n; do
        on "$n" nft 'table ip batches { chain in { type filter hook input priority 0;
            meta l4proto udp meta length > 1500 counter drop; }; }'
    done
}

has_dropped_batches() { # HOST
    on "$1" nft list table ip batches | grep 'packets [1-9]' >/dev/null || die "host $1 was sent no batch"
}

# Three members of caller_service.c, of which the first leads. Host 4 is for callers.
start_services() {
    local n
    own_names
    hosts 4
    raftctl key new cluster.key
    for n in 1 2 3; do
        mkfifo in$n
        # shellcheck disable=SC2016 # for the inner shell
        launch_on $n sh -c 'exec "$@" 0<>"$0"' in$n "$build/tests/system/callers/caller_service" directory=n$n id=$n \
            members=1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001 key=cluster.key election=2000 \
            listen=udp+tcp://0.0.0.0:7001
    done
    patiently on 4 raftctl transfer 1 --servers 10.9.0.1:7001 --key cluster.key
}

# call_through SERVERS: 64 threads of one caller make small commands, then small questions, and then large calls.
call_through() {
    {
        printf 'load 0 64 10\njoin\n'
        printf 'many 64 %s\ngather\n' 'query 0 echo 100' 'submit 3000 echo 3000'
    } | on 4 "$build/tests/system/callers/caller_client" servers="$1" key=cluster.key timeout=20000 >calls.out
    if ! grep -q '^640 ' calls.out || [ "$(grep -cx 64 calls.out)" -ne 2 ]; then
        die "not all calls are done: $(paste -sd ' ' calls.out)"
    fi
    echo "$(paste -sd ' ' calls.out), after $SECONDS s"
}

case_batches_of_a_caller_and_its_leader_are_dropped() {
    start_services
    drop_batches 1 2 3 4
    call_through 10.9.0.1:7001
    has_dropped_batches 1
    has_dropped_batches 2
    has_dropped_batches 4
}

# The caller reaches only a follower, by TCP.
case_batches_to_a_relay_are_dropped() {
    start_services
    on 4 nft 'table ip only { chain out { type filter hook output priority 0; ip daddr != 10.9.0.2 drop; }; }'
    drop_batches 1 2 3
    call_through tcp://10.9.0.2:7001
    has_dropped_batches 2
}

case_batches_of_a_follower_are_dropped() {
    own_names
    hosts 3
    start_members 1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001 0.0.0.0:7001
    drop_batches 1 2 3
    load_a_follower
    has_dropped_batches "$(sed -n 's/^leader //p' n1.out)"
}
