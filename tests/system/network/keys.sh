# shellcheck shell=bash
# shellcheck disable=SC2154 # `one` sets raftd
# Cases without a key and without DGRAFT_WITHOUT_KEY, on the hosts of hosts.sh.

# is_refused COMMAND...: on host 1 it ends as misuse, and says how to make a key.
is_refused() {
    local code=0
    on 1 timeout 60 "$@" >said 2>&1 || code=$?
    { [ $code = 2 ] && grep -q 'raftctl key new' said; } || die "$* ends with $code: $(cat said)"
}

# watch_host: counts the packets of UDP and TCP that host 1 tries to send to host 2, whether or not they arrive.
watch_host() {
    ip -n h1 address add fd09::1/64 dev eth0 nodad
    on 1 nft 'table inet watch { counter sent {}; chain out { type filter hook output priority 0;
        oif eth0 meta l4proto { udp, tcp } counter name sent; }; }'
}

has_sent() {
    [[ $(on 1 nft list counter inet watch sent) != *'packets 0 '* ]]
}

# raftd listens at no address beyond loopback, however that was chosen, unless it has a key or the variable is 1.
case_no_key_listens_only_on_loopback() {
    unset DGRAFT_WITHOUT_KEY
    own_names '127.0.1.1 alpha' '10.9.0.1 outer'
    hosts 1
    raftctl format n1 --cluster keys --node 1 --members 1=10.9.0.1:7001
    is_refused "$raftd" n1
    is_refused env DGRAFT_WITHOUT_KEY=0 "$raftd" n1
    for listen in 0.0.0.0:7001 '[::]:7001' outer:7001 udp+tcp://; do is_refused "$raftd" n1 --listen "$listen"; done
    is_refused "$raftd" n1 --listen 127.0.0.1:7001 --multicast 239.1.2.3:7100
    is_refused "$raftd" n1 --listen 127.0.0.1:7001 --http 0.0.0.0:8080
    is_refused raftctl serve --servers 127.0.0.1:7001 --http '[::]:8080'
    is_refused "$raftd" n1 --carrier survey --listen-clients 127.0.0.1:7002
    is_refused "$raftd" n1 --carrier bus --listen "ipc://$PWD/bus" --listen-clients 0.0.0.0:7002

    # A host's own name leads to loopback, so the node would listen at all addresses.
    raftctl format named --cluster keys --node 1 --members 1=alpha:7001,2=10.9.0.2:7001
    is_refused "$raftd" named

    raftctl key new cluster.key
    launch_on 1 "$raftd" n1 --key cluster.key
    patiently on 1 raftctl put first 1 --servers 10.9.0.1:7001 --key cluster.key
    stop TERM 1
    launch_on 1 env DGRAFT_WITHOUT_KEY=1 "$raftd" n1
    patiently on 1 env DGRAFT_WITHOUT_KEY=1 raftctl get first --servers 10.9.0.1:7001
}

# campaigns_alone MEMBERS [OPTION...]: runs the first member until it has campaigned in vain.
campaigns_alone() {
    rm -rf n1 n1.err
    raftctl format n1 --cluster keys --node 1 --members "$1"
    launch_on 1 "$raftd" n1 --election-timeout 20 --verbose "${@:2}"
    patiently grep -q candidate n1.err
    stop TERM 1
}

# A member on loopback sends nothing to a peer elsewhere. The kernel would let it, over IPv6 and over nng.
case_no_key_sends_to_no_peer() {
    export DGRAFT_WITHOUT_KEY=loopback
    own_names '10.9.0.2 beta'
    hosts 2
    watch_host
    campaigns_alone '1=[::1]:7001,2=[fd09::2]:7001'
    grep 'nothing is sent to node 2.*raftctl key new' n1.err
    campaigns_alone 1=127.0.0.1:7001,2=10.9.0.2:7001 --carrier survey
    grep 'nothing is sent to node 2.*raftctl key new' n1.err
    campaigns_alone 1=127.0.0.1:7001,2=beta:7001 --carrier bus
    ! has_sent || die 'a packet has left the host'

    DGRAFT_WITHOUT_KEY=1 campaigns_alone '1=[::1]:7001,2=[fd09::2]:7001'
    has_sent || die 'the counter misses packets'
}

# A client refuses a server beyond loopback, and does not follow a member that names one.
case_no_key_asks_no_server() {
    local n servers
    unset DGRAFT_WITHOUT_KEY
    own_names '10.9.0.2 beta'
    hosts 2
    watch_host
    for servers in 10.9.0.2:7001 tcp://10.9.0.2:7001 beta:7001 '127.0.0.1:7001,[fd09::2]:7001'; do
        is_refused raftctl put first 1 --servers "$servers"
        is_refused raftctl query secret --servers "$servers"
    done
    ! has_sent || die 'a packet has left the host'

    for n in 1 2; do
        raftctl format n$n --cluster keys --node $n --members 1=10.9.0.1:7001,2=10.9.0.2:7001
        launch_on $n env DGRAFT_WITHOUT_KEY=1 "$raftd" n$n --listen 0.0.0.0:7001 --leaders 2
    done
    patiently on 2 raftctl put first 1 --servers 127.0.0.1:7001
    on 1 nft 'flush chain inet watch out; add rule inet watch out oif eth0 udp sport != 7001 counter name sent'
    on 1 nft reset counters # not in that transaction, whose old rule counts heartbeats until its commit
    patiently is_turned_back
    ! on 1 raftctl status --servers 127.0.0.1:7001 >said || die 'the client has reached both members'
    tail -n 1 said | grep 'has no key'
    ! has_sent || die 'the client has followed the member'
}

is_turned_back() {
    ! on 1 raftctl put second 2 --servers 127.0.0.1:7001 --timeout 1 >said 2>&1 && grep -q 'has no key' said
}
