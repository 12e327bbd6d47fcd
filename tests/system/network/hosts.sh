# shellcheck shell=bash
# Cases with a host for each node: a network namespace, at 10.9.0.N.

# hosts COUNT
hosts() {
    local n
    mount -t tmpfs tmpfs /run
    mkdir /run/netns
    ip link add bridge0 type bridge
    ip link set bridge0 up
    for ((n = 1; n <= $1; n++)); do
        ip netns add h$n
        ip link add port$n type veth peer name eth0 netns h$n
        ip link set port$n master bridge0 up
        ip -n h$n link set lo up
        ip -n h$n address add 10.9.0.$n/24 dev eth0
        ip -n h$n link set eth0 up
    done
}

# on N COMMAND...: runs it on host N.
on() {
    nsenter --net="/run/netns/h$1" "${@:2}"
}

# launch_on N COMMAND...: as `launch`, on host N.
launch_on() {
    launch "$1" nsenter --net="/run/netns/h$1" "${@:2}"
}

# On a fresh Debian a host's own name means 127.0.1.1. Nodes that are given by name reach each other all the same, and
# say where they listen.
case_own_names_mean_loopback() {
    local n m name=([1]=alpha beta gamma)
    own_names
    hosts 3
    for n in 1 2 3; do
        {
            printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "${name[n]}"
            for m in 1 2 3; do [ $m = $n ] || echo "10.9.0.$m ${name[m]}"; done
        } >hosts$n
        raftctl format n$n --cluster hosts --node $n --members 1=alpha:7001,2=beta:7001,3=gamma:7001
        launch_on $n unshare -m sh -c "mount --bind hosts$n /etc/hosts && exec '$raftd' n$n"
    done
    export DGRAFT_SERVERS=10.9.0.1:7001,10.9.0.2:7001,10.9.0.3:7001
    patiently on 1 raftctl put first 1
    grep -q -e --listen n1.err
}

# The same on hosts that have only IPv6. A client on one of them reaches its node by that name, too.
case_own_names_mean_loopback_without_ipv4() {
    local n members=1=host1:7001,2=host2:7001
    own_names
    hosts 2
    for n in 1 2; do
        ip -n h$n address flush dev eth0 scope global
        ip -n h$n address add fd09::$n/64 dev eth0 nodad
        printf '%s\n' '127.0.0.1 localhost' "127.0.1.1 host$n" "fd09::$((3 - n)) host$((3 - n))" >hosts$n
        raftctl format n$n --cluster hosts --node $n --members $members
        launch_on $n unshare -m sh -c "mount --bind hosts$n /etc/hosts && exec '$raftd' n$n"
    done
    cat hosts1 >/etc/hosts # which own_names has replaced
    patiently on 1 raftctl status --servers host1:7001
}

# A client is behind a tunnel, and nobody passes on fragments of IP. Values of all sizes arrive and come back.
case_a_client_is_behind_a_tunnel() {
    local n size
    own_names
    hosts 2
    for n in 1 2; do ip -n h$n link set eth0 mtu 1420; done
    on 2 sh -c 'cd /proc/sys/net/ipv4 && echo 0 >ipfrag_low_thresh && echo 0 >ipfrag_high_thresh'
    raftctl format n1 --cluster tunnel --node 1 --members 1=10.9.0.2:7001
    launch_on 2 "$raftd" n1
    export DGRAFT_SERVERS=10.9.0.2:7001
    patiently on 1 raftctl put key value
    for size in 1200 1300 1360 2000 100000; do
        head -c $size /dev/urandom >value
        on 1 raftctl put key @value --timeout 60
        on 1 raftctl get key --timeout 60 >got
        cmp value got
    done
}

# With the other transports nodes name the election timeout, too, that a long way takes: at least 1,500 ms.
case_other_transports_on_a_slow_network() {
    local n transport ways=()
    own_names
    mount -t tmpfs tmpfs /run
    for n in 1 2 3; do
        ip netns add h$n
        ip -n h$n link set lo up
        ways+=("$n=h$n,10.9.0.$n")
    done
    mkfifo orders
    "$build/tests/system/cluster/dgraft_relay" --namespaces "${ways[@]}" <orders >answers &
    exec 3>orders
    echo '* * delay=175' >&3
    patiently grep -q ok answers
    for transport in bus survey; do
        for n in 1 2 3; do
            raftctl format $transport$n --cluster far --node $n --members 1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001
            launch_on $n "$raftd" $transport$n --carrier $transport
        done
        patiently grep -hE -- '--election-timeout (1[5-9]|[2-9][0-9]|[0-9]{3,})00$' n?.err
        stop KILL 1 2 3
        rm n?.err
    done
}

# With the other transports, too, a node starts although the name of another member leads nowhere, and that member is
# found when its name has an address again.
case_other_transports_find_names() {
    local n
    own_names '127.83.0.1 alpha' '127.83.0.2 beta' '127.83.0.3 gamma'
    for n in 1 2 3; do
        raftctl format n$n --cluster names --node $n --members 1=alpha:7001,2=beta:7001,3=gamma:7001
        start $n --carrier survey
    done
    patiently raftctl put first 1
    stop TERM 3 2
    own_names '127.83.0.1 alpha' '127.83.0.2 beta'
    start 2 --carrier survey
    raftctl put second 2 --timeout 60
    own_names '127.83.0.1 alpha' '127.83.0.2 beta' '127.83.0.33 gamma'
    start 3 --carrier survey
    DGRAFT_SERVERS=alpha:7001,beta:7001,gamma:7001 patiently raftctl status
}

# hosts_move TRANSPORT: hosts get other addresses while their nodes run, and the names follow.
hosts_move() {
    local n name=([1]=alpha beta gamma)
    own_names '10.9.0.1 alpha' '10.9.0.2 beta' '10.9.0.3 gamma'
    hosts 3
    for n in 1 2 3; do
        raftctl format n$n --cluster hosts --node $n --members 1=alpha:7001,2=beta:7001,3=gamma:7001
        launch_on $n "$raftd" n$n --carrier "$1"
    done
    export DGRAFT_SERVERS=alpha:7001,beta:7001,gamma:7001
    patiently on 1 raftctl status
    for n in 1 2 3; do
        ip -n h$n address del 10.9.0.$n/24 dev eth0
        ip -n h$n address add 10.9.0.1$n/24 dev eth0
        sed "s/.* ${name[n]}\$/10.9.0.1$n ${name[n]}/" /etc/hosts >names
        cat names >/etc/hosts
        patiently on 1 raftctl status
        patiently on 1 raftctl put key $n
    done
}

# The nodes listen at the other addresses by themselves.
case_hosts_get_other_addresses() {
    hosts_move udp
}

case_hosts_get_other_addresses_with_surveys() {
    hosts_move survey
}

# dials N: host N tries to open a connection.
dials() {
    [ -n "$(on "$1" ss -Htn state syn-sent)" ]
}

# No packets pass between the hosts for a while. After that, TCP by itself would wait for about as long again; here the
# connections and attempts of that time stay cut for ever. Writes go on all the same. The hosts know each other's link
# addresses, as if there were routers between them: otherwise the system notices that the others are gone.
case_the_network_was_cut_with_surveys() {
    local n m port
    own_names
    hosts 3
    export DGRAFT_SERVERS=10.9.0.1:7001,10.9.0.2:7001,10.9.0.3:7001
    for n in 1 2 3; do
        raftctl format n$n --cluster cut --node $n --members 1=10.9.0.1:7001,2=10.9.0.2:7001,3=10.9.0.3:7001
        ip -n h$n link set eth0 address 02:00:00:00:00:0$n
        for m in 1 2 3; do
            [ $m = $n ] || ip -n h$n neighbour replace 10.9.0.$m lladdr 02:00:00:00:00:0$m dev eth0 nud permanent
        done
        launch_on $n "$raftd" n$n --carrier survey
    done
    patiently on 1 raftctl status
    for n in 1 2 3; do ip link set port$n nomaster; done
    for n in 1 2 3; do patiently dials $n; done
    for n in 1 2 3; do
        on $n nft 'table ip cut { chain in { type filter hook input priority 0; }; }'
        for port in $(on $n ss -Htn 'dport = 7001' | awk '{ sub(/.*:/, "", $4); print $4 }'); do
            on $n nft add rule cut in tcp dport "$port" drop
        done
    done
    for n in 1 2 3; do ip link set port$n master bridge0; done
    patiently on 1 raftctl put key value
}

# Four hosts behind a router that translates 10.96.0.N:7001 to host N.
translated_hosts() {
    local n rules=
    mount -t tmpfs tmpfs /run
    echo 1 >/proc/sys/net/ipv4/ip_forward
    for n in 1 2 3 4; do # the client is on host 4
        ip netns add h$n
        ip link add port$n type veth peer name eth0 netns h$n
        ip address add 10.9.$n.1/24 dev port$n
        ip link set port$n up
        ip -n h$n address add 10.9.$n.2/24 dev eth0
        ip -n h$n link set eth0 up
        ip -n h$n route add default via 10.9.$n.1
        rules+="ip daddr 10.96.0.$n udp dport 7001 dnat to 10.9.$n.2:7001; "
    done
    nft "table ip nat { chain in { type nat hook prerouting priority -100; $rules}; chain out { type nat hook postrouting priority 100; }; }"
}

# Each node is reached at an address that a router translates, as with a Kubernetes Service for each pod. So each sends
# from two addresses. The cluster goes on through a rolling restart, and nobody is taken for a copy.
case_addresses_are_translated() {
    local n
    own_names
    translated_hosts
    export DGRAFT_SERVERS=10.96.0.1:7001,10.96.0.2:7001,10.96.0.3:7001
    for n in 1 2 3 1 2 3 1; do
        if [ -e n$n ]; then
            patiently on 4 raftctl put key $n
            patiently on 4 raftctl status
            stop TERM $n
        else
            raftctl format n$n --cluster translated --node $n --members 1=10.96.0.1:7001,2=10.96.0.2:7001,3=10.96.0.3:7001
        fi
        launch_on $n "$raftd" n$n --listen 0.0.0.0:7001
    done
    patiently on 4 raftctl put key last
    patiently on 4 raftctl status
    [ "$(cat n?.err | grep -c 'runs twice')" = 0 ]
}

# answer_behind_firewall LISTEN FAMILY_PREFIX LENGTH: three members are listed under their hosts' second addresses.
answer_behind_firewall() {
    local n list='' address open='' close=''
    [[ $2 != *:* ]] || open='[' close=']'
    hosts 4
    for n in 1 2 3 4; do
        # The listed address is not the default source: for IPv4 the first one is, for IPv6 one that is not deprecated.
        [ -z "$open" ] || ip -n h$n address add "$2$n/$3" dev eth0 nodad
        ip -n h$n address add "${2}10$n/$3" dev eth0 ${open:+nodad preferred_lft 0}
        [ $n = 4 ] || list+=,$n=$open${2}10$n$close:7001
    done
    for n in 1 2 3; do
        raftctl format n$n --cluster second --node $n --members "${list#,}"
        launch_on $n "$raftd" n$n --listen "$1:7001"
    done
    on 4 nft 'table inet t { chain i { type filter hook input priority 0; meta l4proto udp ct state new drop; }; }'
    head -c 200000 /dev/urandom >value
    for n in 1 2 3; do
        address=$open${2}10$n$close:7001
        patiently on 4 raftctl put large$n @value --servers "$address"
        on 4 raftctl get large$n --servers "$address" --timeout 60 | cmp -n 200000 - value
    done
}

# A client's firewall admits only answers from where it has sent to. Members at 0.0.0.0 have two addresses each.
case_a_client_has_a_firewall() {
    answer_behind_firewall 0.0.0.0 10.9.0. 24
}

# The same at [::].
case_a_client_has_a_firewall_for_ipv6() {
    answer_behind_firewall '[::]' fd09:: 64
}

# The interface of a member with a link-local address is deleted and made again, and so gets another number.
case_a_link_local_interface_is_made_again() {
    local n host members='1=[fe80::1%eth0]:7001,2=[fe80::2%eth0]:7001,3=[fe80::3%eth0]:7001'
    export DGRAFT_SERVERS='[fe80::1%eth0]:7001,[fe80::2%eth0]:7001,[fe80::3%eth0]:7001'
    hosts 3
    for n in 1 2 3; do
        ip -n h$n address add fe80::$n/64 dev eth0 nodad
        on $n raftctl format n$n --cluster local --node $n --members "$members"
    done
    ip -n h3 link add other up type veth peer name other-end # where an address without its zone would lead
    ip -n h3 link set other-end up
    launch_on 1 "$raftd" n1 --leaders 1
    launch_on 2 "$raftd" n2 --leaders 1
    launch_on 3 "$raftd" n3 --leaders 1 --listen '[::]:7001'
    on 1 raftctl status --wait --timeout 60

    for n in 2 3; do
        ip link delete port$n
        ip link add port$n type veth peer name eth0 netns h$n
        ip link set port$n master bridge0 up
        ip -n h$n link set eth0 up
        ip -n h$n address add fe80::$n/64 dev eth0 nodad
        for host in 1 2 3; do ip -n h$host neighbour flush all; done
        patiently on 1 raftctl put after$n 1
        on 1 raftctl status --wait --timeout 60
    done
}
