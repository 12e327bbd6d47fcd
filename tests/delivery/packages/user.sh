#!/bin/bash
# user.sh STEP: what a user does on a bare Debian. tests/delivery/packages/debian runs the steps in this order, in a /home that
# has the packages, harness.sh, the README's program as example.c, and the repository as dgraft.git.
set -euo pipefail
trap 'echo "FAIL: line $LINENO: $BASH_COMMAND"; [ ! -d /run/systemd/system ] || journalctl -n 25 --no-pager' ERR
set -E
cd /home
# shellcheck source=tests/support/harness.sh
source ./harness.sh
patience=60
MEMBERS=1=localhost:7001,2=localhost:7002,3=localhost:7003
export DGRAFT_SERVERS=localhost:7001,localhost:7002,localhost:7003 DGRAFT_KEY=/home/cluster.key

get() {
    apt-get install --quiet --yes --no-install-recommends "$@"
}

fails() {
    if "$@"; then return 1; fi
}

# counts PROGRAM: the README's program finds its data again.
counts() {
    local data
    data=$(mktemp -d)/data
    [ "$("$1" "$data")" = 'counted to 1' ]
    [ "$("$1" "$data")" = 'counted to 2' ]
}

loads_dgraft() {
    [[ $(ldd "$1") == *"=> "*/lib/*-linux-*/libdgraft_shared.so.0* ]]
}

# build_project NAME LINE...: builds a CMake project of these lines in NAME/build.
build_project() {
    mkdir "$1" && cp example.c "$1"
    printf '%s\n' 'cmake_minimum_required(VERSION 3.25)' 'project(example C)' "${@:2}" >"$1/CMakeLists.txt"
    cmake -S "$1" -B "$1/build"
    cmake --build "$1/build" -j "$(nproc)"
}

# Each package brings what it needs: the tools are installed before the development files.
step_install() {
    get ./dgraft-tools_*.deb
    raftd --version && raftctl --version || return 1
    get ./libdgraft-shared0_*.deb
    [[ $(ldconfig -p) == *libdgraft_shared.so.0* ]]
    get ./libdgraft-dev_*.deb ./dgraft-sqlite_*.deb
}

# shellcheck disable=SC2046 # pkg-config prints several words
step_link() {
    get gcc
    cc -std=gnu11 example.c $(pkg-config --cflags --libs libdgraft) -o static
    cc -std=gnu11 example.c $(pkg-config --cflags --libs libdgraft-shared) -o shared
    get libzstd-dev zlib1g-dev
    cc -static example.c $(pkg-config --static --cflags --libs libdgraft) -o alone
    counts ./alone
    get cmake make
    build_project found 'find_package(dgraft 0.1 REQUIRED)' \
        'add_executable(static example.c)' 'target_link_libraries(static dgraft::dgraft)' \
        'add_executable(shared example.c)' 'target_link_libraries(shared dgraft::shared)'
    for folder in . found/build; do
        counts $folder/static
        counts $folder/shared
        fails loads_dgraft $folder/static
        loads_dgraft $folder/shared
    done
}

# The package uses the installed library. Debian's setuptools builds it, so pip downloads nothing.
step_python() {
    get git iproute2 python3-venv python3-setuptools python3-wheel python3-pip
    git clone --quiet dgraft.git clone
    python3 -m venv --system-site-packages --without-pip venv
    DGRAFT_LIBRARY=system venv/bin/python -m pip install --no-index --no-build-isolation clone/tools/python
    env -C clone/tests/delivery/python unshare --net sh -c 'ip link set lo up && exec "$@"' - /home/venv/bin/python -m unittest \
        test_processes.Processes.test_three_processes_keep_a_counter_while_one_is_killed
}

step_tutorial() {
    clone/tests/delivery/install/tutorial
}

# The README's three shells. They stay open until each has seen all three rows.
step_sqlite() {
    local commands n
    commands=$(sed -n '/^## Replicate SQLite/,/^## /s/^    //p' clone/README.md)
    raftctl key new app.key
    for n in 1 2 3; do
        {
            printf '%s\n' '.timeout 60000' 'CREATE TABLE IF NOT EXISTS t(x);' "INSERT INTO t VALUES ($n);"
            for _ in {1..400}; do
                [ "$(grep -slx 6 shell{1,2,3} | wc -l)" = 3 ] || { echo 'SELECT sum(x) FROM t;' && sleep 0.3; }
            done
        } | eval "$commands" >shell$n &
    done
    wait
    [ "$(tail -qn 1 shell{1,2,3} | paste -sd ' ')" = '6 6 6' ]
    [ "$(LD_PRELOAD=libdgraft_sqlite_preload.so sqlite3 'file:app1.db?local=1' 'SELECT sum(x) FROM t')" = 6 ]
}

# recipe N HEADING: runs the commands under a heading of the installed manual, as on machine N.
recipe() {
    local db=/var/lib/app$1/app.db id=$1 commands
    # shellcheck disable=SC2016 # the backquotes are Markdown's
    commands=$(sed -n "/^#* $2\$/,/^\`\`\`\$/p" /usr/share/doc/dgraft-sqlite/docs/sqlite{,-operations}.md |
        sed -n '/^```sh$/,${/^```/!p}')
    [[ -n $commands && -n $db && -n $id ]]
    eval "$commands"
}

# as_app N STATEMENT...: an unchanged program, with the environment that the manual gives it.
as_app() {
    local db=/var/lib/app$1/app.db
    setpriv --reuid app --regid app --init-groups env LD_PRELOAD=libdgraft_sqlite_preload.so DGRAFT_SQLITE_REQUIRE="$db" \
        sqlite3 -bail -init /dev/null -cmd '.timeout 30000' "$db" "${@:2}"
}

member_unit() { # N
    echo "dgraft-sqlite@$(systemd-escape --path "/var/lib/app$1/app.db")"
}

# Four folders stand for four machines.
step_sqlite_manual() {
    local members=1=127.0.0.1:7101,2=127.0.0.1:7102,3=127.0.0.1:7103 address=127.0.0.1:7104 owner=app n
    [[ -n $address && -n $owner ]]
    mkdir sqlite_manual && cd sqlite_manual
    useradd --system app
    raftctl key new app.key
    install -d -o app -g app -m 750 /var/lib/app{1,2,3,4}
    setpriv --reuid app --regid app --init-groups sqlite3 -init /dev/null /var/lib/app1/app.db \
        '.dbconfig no_ckpt_on_close on' 'PRAGMA journal_mode = WAL' 'CREATE TABLE t AS SELECT 1 x'
    [ -s /var/lib/app1/app.db-wal ]
    fails as_app 1 'SELECT x FROM t'
    for n in 1 2 3; do
        [ $n = 1 ] || cp -p /var/lib/app1/app.db.plain /var/lib/app$n/app.db
        recipe $n 'Move a database in'
    done
    raftctl status --servers /var/lib/app1/app.db --wait
    as_app 2 'INSERT INTO t VALUES (2)'
    [ "$(stat -c %U "/proc/$(systemctl show --value --property MainPID "$(member_unit 1)")")" = app ]
    grep 'Status: .member 1 is' < <(systemctl status "$(member_unit 1)")

    members+=,4=$address
    recipe 4 'Add a member'
    [ "$(as_app 4 'INSERT INTO t VALUES (3)' 'SELECT sum(x) FROM t')" = 6 ]
    recipe 1 'Back up'
    dgraft-sqlite export app.backup backup.db
    [ "$(sqlite3 backup.db 'SELECT sum(x) FROM t')" = 6 ]

    systemctl disable --now "$(member_unit 2)" "$(member_unit 3)" "$(member_unit 4)"
    fails as_app 1 'SELECT x FROM t'
    grep 'dgraft-sqlite restore' < <(raftctl status --servers /var/lib/app1/app.db)
    members=1=127.0.0.1:7101
    recipe 1 'After the loss of a majority'
    [ "$(as_app 1 'INSERT INTO t VALUES (4)' 'SELECT sum(x) FROM t')" = 10 ]
    address=127.0.0.1:7102 members+=,2=127.0.0.1:7102
    fails recipe 2 'Add a member' # its old files are still there
    rm -r /var/lib/app2/app.db{,.dgraft}
    recipe 2 'Add a member'
    [ "$(as_app 2 'SELECT sum(x) FROM t')" = 10 ]

    recipe 1 'Go back to a plain file'
    systemctl disable --now "$(member_unit 2)"
    [ "$(setpriv --reuid app --regid app --init-groups sqlite3 -init /dev/null /var/lib/app1/app.db \
        'INSERT INTO t VALUES (5)' 'SELECT sum(x) FROM t')" = 15 ]
}

remove_instances() {
    systemctl disable --now raftd@n{1,2,3}
    systemctl reset-failed
    rm -r /var/lib/dgraft/* /etc/dgraft/*
}

# What the manual says only in words of the unit raftd@. tests/delivery/packages/machines follows its recipes.
step_instances() {
    mkdir instances && cd instances
    DGRAFT_KEY=$PWD/cluster.key DGRAFT_SERVERS=${DGRAFT_SERVERS//localhost/127.0.0.1}
    raftctl key new cluster.key
    for n in 1 2 3; do
        install -m 600 cluster.key /etc/dgraft/n$n.key && touch /etc/dgraft/n$n.conf
        raftctl format /var/lib/dgraft/n$n --cluster demo --node $n --members "${MEMBERS//localhost/127.0.0.1}"
        systemctl enable --now raftd@n$n
    done
    raftctl status --wait
    raftctl put greeting hello

    systemctl stop raftd@n3
    find /var/lib/dgraft/n3 -mindepth 1 -delete # as on a mount point, which the service still owns
    raftctl format /var/lib/dgraft/n3 --node 3 --replace 127.0.0.1:7001
    printf '%s\n' 'listen = 127.0.0.1:7003' 'directory = elsewhere' >/etc/dgraft/n3.conf
    systemctl start raftd@n3
    raftctl status --wait
    (await unit_says 3 'Status: .node 3 is healthy') # in a subshell, so that the trap prints the journal
    journalctl --unit raftd@n3 | grep 'n3.conf is ignored'

    unset DGRAFT_KEY DGRAFT_SERVERS
    fails raftctl status
    rm /etc/dgraft/n{1,2}.conf
    [[ $(raftctl get greeting 2>&1) == *raftd@n3*hello ]]
    remove_instances
}

step_upgrade_from_release() {
    local version
    dpkg --install release/dgraft-tools_*.deb
    version=$(raftd --version | cut -d ' ' -f 2)
    raftctl key new release.key
    for n in 1 2 3; do
        install -m 600 release.key /etc/dgraft/n$n.key && touch /etc/dgraft/n$n.conf
        raftctl format /var/lib/dgraft/n$n --cluster old --node $n --members "${MEMBERS//localhost/127.0.0.1}"
        systemctl enable --now raftd@n$n
    done
    DGRAFT_KEY=release.key DGRAFT_SERVERS=${DGRAFT_SERVERS//localhost/127.0.0.1}
    raftctl put greeting old --timeout 60
    dpkg --install dgraft-tools_*.deb
    for n in 1 2 3; do
        [[ $(raftctl status --json --wait) == *"\"$version\""* ]]
        systemctl restart raftd@n$n
        raftctl status --wait
    done
    raftctl upgrade
    raftctl put greeting new --if-value old
    all_hold new
    remove_instances
}

# property N NAME: of node N's unit.
property() {
    systemctl show --value --property "$2" "raftd@n$1"
}

unit_says() { # N PATTERN
    grep "$2" < <(systemctl status "raftd@n$1")
}

has_restarted_once() { # N
    [ "$(property "$1" NRestarts) $(property "$1" ActiveState)" = '1 active' ]
}

# all_hold TEXT: all three nodes run and have never crashed, and the cluster has this value.
all_hold() {
    for n in 1 2 3; do [ "$(property $n ActiveState) $(property $n NRestarts)" = 'active 0' ]; done
    [ "$(raftctl get greeting --timeout 60)" = "$1" ]
}

step_serve() {
    [ -z "$(systemctl list-units --all --no-legend 'raftd@*')" ]
    systemd-analyze verify --man=no raftd@n1.service 2>&1 | fails grep .
    echo '127.0.0.1 localhost' >/etc/hosts
    raftctl key new cluster.key
    for n in 1 2 3; do
        install -m 600 cluster.key /etc/dgraft/n$n.key
        printf '%s\n' "http = 808$n" "record = /var/lib/dgraft/n$n/flight" 'snapshot-every = 10' >/etc/dgraft/n$n.conf
        fails systemctl start raftd@n$n # before it is formatted
        raftctl format /var/lib/dgraft/n$n --cluster demo --node $n --members $MEMBERS
        systemctl enable --now raftd@n$n
        (: </dev/tcp/127.0.0.1/808$n) # it is ready when systemctl returns
    done
    grep -qP '^Seccomp:\t2' "/proc/$(property 1 MainPID)/status"
    [ "$(stat -c %U "/proc/$(property 1 MainPID)")" = dgraft ]
    stat -c 'the credential: %U %a' "/proc/$(property 1 MainPID)/root/run/credentials/raftd@n1.service/key"
    raftctl put greeting hello --timeout 60
    raftctl load /usr/share/common-licenses --timeout 60
    raftctl backup backup --timeout 60
    all_hold hello

    # A restart gives a node its new key. The other transports work, too.
    mv cluster.key old.key
    raftctl key new cluster.key
    for n in 1 2 3; do
        cp cluster.key /etc/dgraft/n$n.key
        echo 'carrier = bus' >>/etc/dgraft/n$n.conf
    done
    systemctl reload-or-restart raftd@n{1,2,3}
    raftctl put greeting again --timeout 60
    fails raftctl get greeting --key old.key --timeout 1
    all_hold again

    # systemd restarts a node that was killed.
    systemctl kill --signal KILL raftd@n1
    (await has_restarted_once 1)
}

step_upgrade() {
    local before
    before=$(property 2 MainPID)
    dpkg --install dgraft-tools_*.deb
    [ "$(property 2 MainPID)" = "$before" ]
}

step_remove() {
    dpkg --purge dgraft-sqlite dgraft-tools libdgraft-dev libdgraft-shared0
    for n in 1 2 3; do [ "$(property $n MainPID)" = 0 ]; done
    find /usr /etc/systemd -name '*dgraft*' -o -name 'raft[cd]*' | fails grep .
    [[ $(ldconfig -p) != *dgraft* ]]
    # The data, the keys and the options are still there.
    dpkg --install dgraft-tools_*.deb
    [ "$(property 1 ActiveState)" = inactive ]
    systemctl start raftd@n{1,2,3}
    [ "$(raftctl get greeting --timeout 60)" = again ]
    dpkg --purge dgraft-tools
}

# dgraft's packages are gone. The libraries that it needs have stayed.
step_fetch() {
    build_project fetched 'include(FetchContent)' \
        "FetchContent_Declare(dgraft GIT_REPOSITORY file:///home/dgraft.git GIT_TAG $(git -C dgraft.git rev-parse HEAD))" \
        'FetchContent_MakeAvailable(dgraft)' \
        'add_executable(example example.c)' 'target_link_libraries(example dgraft::dgraft)'
    counts fetched/build/example
}

"step_$1"
