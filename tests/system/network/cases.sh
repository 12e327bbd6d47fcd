# shellcheck shell=bash
# Cases with all nodes on one host, at 127.83.0.N. Names are looked up in the case's own /etc/hosts.

# own_names LINE...: replaces /etc/hosts for this case; there is no name service.
own_names() {
    if [ ! -e hosts ]; then
        touch hosts resolv
        echo 'hosts: files dns' >switch
        mount --bind hosts /etc/hosts
        mount --bind resolv /etc/resolv.conf
        mount --bind switch /etc/nsswitch.conf
    fi
    printf '%s\n' '127.0.0.1 localhost' "$@" >/etc/hosts
}

# start_at N [OPTION...]: as `start`, but the node is told where it listens.
start_at() {
    start "$1" --listen "$(at "$1")" "${@:2}"
}

# found_by_name: initial members alpha, beta and gamma, who run.
found_by_name() {
    local n
    own_names '127.83.0.1 alpha' '127.83.0.2 beta' '127.83.0.3 gamma'
    for n in 1 2 3; do
        raftctl format n$n --cluster names --node $n --members 1=alpha:7001,2=beta:7001,3=gamma:7001
        start $n
    done
    patiently raftctl put first 1
}

# A node starts although the name of another member leads nowhere, and two of three go on.
case_a_name_is_gone() {
    found_by_name
    stop TERM 3 2
    own_names '127.83.0.1 alpha' '127.83.0.2 beta'
    start 2
    raftctl put second 2 --timeout 60
}

# Names are as long as DNS permits: for initial members, for a member that is added, and for clients.
case_names_are_long() {
    local n label name=()
    for n in 1 2 3; do
        label=n$(printf %061d $n)
        name[n]=$label.$label.$label.$label
    done
    own_names "127.83.0.1 ${name[1]}" "127.83.0.2 ${name[2]}" "127.83.0.3 ${name[3]}"
    for n in 1 2; do
        raftctl format n$n --cluster names --node $n --members "1=${name[1]}:7001,2=${name[2]}:7001"
        start $n
    done
    export DGRAFT_SERVERS=${name[1]}:7001
    patiently raftctl put first 1
    raftctl format n3 --node 3 --join "${name[2]}:7001"
    start 3 --listen "${name[3]}:7001"
    raftctl member add "3=${name[3]}:7001" --timeout 60
    patiently raftctl status
}

# A member that comes back with another address under its name takes part again by itself.
case_a_name_has_moved() {
    found_by_name
    stop TERM 3
    own_names '127.83.0.1 alpha' '127.83.0.2 beta' '127.83.0.33 gamma'
    start 3
    DGRAFT_SERVERS=alpha:7001,beta:7001,gamma:7001 patiently raftctl status
}

# In a rolling restart every node gets a new address. The cluster is healthy in the end.
case_all_names_move() {
    local n address=([1]=127.83.0.1 127.83.0.2 127.83.0.3) name=([1]=alpha beta gamma)
    found_by_name
    export DGRAFT_SERVERS=alpha:7001,beta:7001,gamma:7001
    for n in 1 2 3; do
        stop TERM $n
        address[n]=127.83.1.$n
        own_names "${address[1]} ${name[1]}" "${address[2]} ${name[2]}" "${address[3]} ${name[3]}"
        start $n
        patiently raftctl status
    done
}

# While a member is added whose name the leader must ask a silent name server for, no write waits for it. The lookup lasts
# 150 seconds, which is longer than a write may take.
case_the_name_server_is_silent() {
    local i
    own_names
    printf '%s\n' 'nameserver 127.0.0.53' 'options timeout:30 attempts:5' >/etc/resolv.conf
    python3 -c 'import socket
silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
silent.bind(("127.0.0.53", 53))
print("listens", flush=True)
while True:
    print(silent.recv(512), flush=True)' >questions &
    patiently grep -q listens questions
    for i in 1 2 3; do
        raftctl format n$i --cluster silent --node $i --members "$(members 3)"
        start_at $i
    done
    patiently raftctl put first 1
    raftctl format n4 --node 4 --join 127.83.0.1:7001,127.83.0.2:7001
    start_at 4
    printf '127.0.0.1 localhost\n127.83.0.4 delta.example\n' >knows
    unshare -m sh -c 'mount --bind knows /etc/hosts && exec raftctl member add --learner 4=delta.example:7001 --timeout 60' &
    patiently grep -q delta questions
    for i in 1 2 3; do
        raftctl put "key$i" value --timeout 60
        patiently raftctl status --node $i
    done
}

# Nodes send to each other from another address than the listed one. A large value is stored, and a small one behind it.
case_answers_come_from_another_address() {
    local n list=1=127.0.0.1:7001,2=127.0.0.2:7002,3=127.0.0.3:7003
    export DGRAFT_SERVERS=127.0.0.1:7001,127.0.0.2:7002,127.0.0.3:7003
    for n in 1 2 3; do
        raftctl format n$n --cluster many --node $n --members $list
        start $n --listen 0.0.0.0:700$n --election-timeout 2000
    done
    patiently raftctl put first 1
    patiently raftctl transfer 1 # all members send from 127.0.0.1, which is the address of node 1
    head -c 200000 /dev/urandom >value
    raftctl put large @value --timeout 60
    raftctl put second 2 --timeout 60
}

# The address of a cluster's only member has changed. The cluster can grow all the same.
case_the_only_voter_has_moved() {
    raftctl format n1 --cluster grows --node 1 --members 1=127.83.0.1:7001
    moved_to[1]=127.83.0.11:7001
    export DGRAFT_SERVERS=127.83.0.11:7001
    start_at 1
    patiently raftctl put first 1
    raftctl format n2 --node 2 --join 127.83.0.11:7001
    start_at 2
    patiently raftctl member add 2=127.83.0.2:7001
}

# Followers are given other addresses, one by one, and start there afterwards. The cluster is healthy all the while.
case_members_are_moved() {
    local n
    for n in 1 2 3; do
        raftctl format n$n --cluster moves --node $n --members "$(members 3)"
        start_at $n
    done
    patiently raftctl put first 1
    patiently raftctl transfer 3
    for n in 1 2; do
        raftctl member move "$n=127.83.1.$n:7001" --timeout 60 | grep 'start it there'
        patiently raftctl status
        stop TERM $n
        start $n
        DGRAFT_SERVERS=127.83.1.$n:7001 patiently raftctl status
    done
    [ "$(raftctl member list --timeout 60 | grep -c ' 127.83.1.')" = 2 ]
}

# The same over connections, also if the member is stopped as soon as the move is agreed on.
case_members_are_moved_with_a_bus() {
    local n
    for n in 1 2 3; do
        raftctl format n$n --cluster moves --node $n --members "$(members 3)"
        start $n --carrier bus
    done
    patiently raftctl status
    for n in 2 3; do
        raftctl member move "$n=127.83.1.$n:7001" --timeout 60
        stop TERM $n
        start $n --carrier bus
        DGRAFT_SERVERS=127.83.1.$n:7001 patiently raftctl status
    done
}

# All members have other addresses after a restart. Each directory is told, and the data is there.
case_all_members_have_moved() {
    local n moved=1=127.83.1.1:7001,2=127.83.1.2:7001,3=127.83.1.3:7001
    for n in 1 2 3; do
        raftctl format n$n --cluster moves --node $n --members "$(members 3)"
        start_at $n
    done
    patiently raftctl put first 1
    stop TERM 1 2 3
    for n in 1 2 3; do raftctl member move n$n $moved; done
    for n in 1 2 3; do start $n; done
    export DGRAFT_SERVERS=127.83.1.1:7001
    patiently raftctl status
    [ "$(raftctl get first --timeout 60)" = 1 ]
    [ "$(raftctl member list --timeout 60 | grep -c ' 127.83.1.')" = 3 ]
    stop TERM 1 2 3
    for n in 1 2 3; do start $n; done # the addresses are in the log by now
    patiently raftctl status
}

# With a round trip of 350 ms and the usual election timeout no leader lasts. The nodes say which timeout to take, and
# with that one they work.
case_the_network_is_slow() {
    local n advice ways=()
    for n in 1 2 3; do ways+=("$n=127.83.0.$n:7001,127.83.0.10$n:7001"); done
    mkfifo orders
    "$build/tests/system/cluster/dgraft_relay" "${ways[@]}" <orders >answers &
    exec 3>orders
    echo '* * delay=175' >&3
    patiently grep -q ok answers
    for n in 1 2 3; do
        moved_to[$n]=127.83.0.10$n:7001
        raftctl format n$n --cluster far --node $n --members "$(members 3)"
        start_at $n
    done
    patiently grep -hoE -- '--election-timeout [0-9]+' n1.err n2.err n3.err
    advice=$(grep -hoE -- '--election-timeout [0-9]+' n1.err n2.err n3.err | sort | tail -n 1)
    stop TERM 1 2 3
    # shellcheck disable=SC2086
    for n in 1 2 3; do start_at $n $advice; done
    DGRAFT_SERVERS=$(servers 1 2 3) patiently raftctl put first 1
}
