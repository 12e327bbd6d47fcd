#!/bin/bash
# Follows the manual's recipes (tests/support/recipes.sh) for raftd, or with COUNTER for docs/examples/service.c. Folders
# stand in for the machines, and functions for systemd, scp and the compiler. tests/delivery/packages/machines has the
# real ones.
#
#   manual_session.sh RAFTCTL RAFTD [COUNTER]
# shellcheck disable=SC2317 # the recipes call these functions
set -u
top=$(realpath "$(dirname "$0")/../../..")
# shellcheck source=tests/system/sessions/session.sh
. "$top/tests/system/sessions/session.sh"
# shellcheck source=tests/support/recipes.sh
. "$top/tests/support/recipes.sh"
counter=${3:-}

start_unit() { # NAME
    local command environment
    rm -f "$work/n$n.out"
    if [ "$1" = "raftd@n$n" ]; then
        launch "$n" raftd --config "etc/n$n.conf" --key "etc/n$n.key" "data/n$n"
        ready "$n"
    else
        read -ra command < <(sed -n 's/^ExecStart=//p' "units/$1.service")
        read -ra environment < <(sed -n "s,%d/key,etc/n$n.key,; s/^Environment=//p" "units/$1.service")
        launch "$n" env "${environment[@]}" "${command[@]}"
    fi
}

# The archiver counts as member 9.
control_archiver() { # VERB
    local settings=etc/n$n.archive options
    [ "$1" != stop ] || stop 9
    [ "$1" = enable ] || return 0
    read -ra options < <(sed -n 's/^OPTIONS=//; T; s/8081/0/p' "$settings")
    launch 9 env "$(grep ^DGRAFT_SERVERS= "$settings")" "$raftctl" archive --key "etc/n$n.key" "${options[@]}" \
        "data-archive/n$n"
}

systemctl() {
    if [[ ${*: -1} == dgraft-archive@* ]]; then control_archiver "$1" && return; fi
    [[ ! $1 =~ ^(stop|restart|disable)$ ]] || stop "$n"
    [[ ! $1 =~ ^(start|restart|enable)$ ]] || start_unit "${*: -1}"
} 2>&3

scp() {
    local word words=()
    for word; do
        [[ ! $word =~ ^([a-d]):(.*) ]] || word=$work/${BASH_REMATCH[1]}/${BASH_REMATCH[2]}
        words+=("$word")
    done
    cp "${words[@]}"
}

cc() {
    cp "$counter" "${*: -1}"
}

pkg-config() {
    true
}

raftctl() {
    [[ ! $1 =~ ^(submit|query)$ ]] || set -- "$@" --timeout "$patience"
    operate "$@"
}

on() { # MACHINE COMMANDS
    # shellcheck disable=SC2034 # each machine has its own
    local n members dir unit archive before DGRAFT_SERVERS DGRAFT_KEY commands
    commands=$(sed -E "s/127\.0\.0\.1/$host/g; s/\bb:7002/$host:7012/g
        s/\ba:7001/$host:7001/g; s/\bb:7001/$host:7002/g; s/\bc:7001/$host:7003/g; s/\bd:7001/$host:7004/g
        s,/var/lib/dgraft,data,g; s,/etc/dgraft,etc,g; s,/usr/local/bin,bin,g; s,/etc/systemd/system,units,g" <<<"$2")
    cd "$work/$1" || exit 1
    trap 'die "exit code $? of $BASH_COMMAND in: $commands" 2>&3' ERR
    eval "$commands" >>"$work/out" 2>>"$work/err" </dev/null
    trap - ERR
}

mkdir -p bin {a,b,c,d}/{bin,data,data-archive,etc,units}
ln -s "$raftd" bin/raftd
PATH=$PWD/bin:$PATH
export RCLONE_CONFIG=$work/rclone.conf
exec 3>&2
if [ -n "$counter" ]; then
    follow_recipes "$top/docs" 'your own program'
else
    follow_recipes "$top/docs" raftd
    [ "$(grep -c '^hello' "$work/out")" -eq 2 ] || die 'the first day or the undo has not printed its value'
fi
says "$work/out" 'a whole snapshot'
[ "$(grep -c '^healthy' "$work/out")" -ge 24 ] || die 'too few blocks have run'
