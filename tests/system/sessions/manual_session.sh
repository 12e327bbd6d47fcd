#!/bin/bash
# Runs the blocks of commands in the manual's pages on operations as somebody would type them, in one shell:
# a cluster is made, changes its key, members and a disk, and is restored in three ways. Only the address and the
# folders are others, and a function stands in for systemd. tests/delivery/packages/debian runs them under the real one.
#
#   manual_session.sh RAFTCTL RAFTD
set -u
docs=$(realpath "$(dirname "$0")/../../../docs")
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"

systemctl() {
    local name=${*: -1}
    name=${name#raftd@}
    [[ ! $1 =~ ^(stop|restart|disable)$ ]] || stop "${name#n}"
    [[ $1 =~ ^(start|restart|enable)$ ]] || return 0
    rm -f "$name.out"
    launch "${name#n}" raftd --config "etc/$name.conf" --key "etc/$name.key" "data/$name"
    ready "${name#n}"
} 2>&3

raftctl() {
    operate "$@"
}

mkdir bin data etc
ln -s "$raftd" bin/raftd
PATH=$PWD/bin:$PATH
commands=$(sed -n '/^```sh$/,/^```$/{/^```/!p}' "$docs"/{operations,members,replace,backup,failures,status}.md |
    sed "s/127\.0\.0\.1/$host/g; s,/var/lib/dgraft,data,g; s,/etc/dgraft,etc,g")
[ "$(grep -c raftctl <<<"$commands")" -ge 10 ] || die 'the pages have hardly any commands'

exec 3>&2
trap 'die "exit code $? of the manual'"'s"' $BASH_COMMAND" 2>&3' ERR
eval "$commands" >out 2>err </dev/null
trap - ERR
says out '^hello'
says out 'a whole snapshot'
[ "$(grep -c '^healthy' out)" -ge 19 ] || die 'a loop has stopped early'
healthy
