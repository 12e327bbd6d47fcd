# shellcheck shell=bash disable=SC2016 # the commands in quotes are for other shells
# Follows the manual's recipes on the machines a, b, c and d: a cluster is made, changes its key, its members and a disk,
# and is restored in four ways. The first line of a block says where it runs, as in "# on b and c, for raftd". A block
# without such a line runs on a.
#
# The script that sources this defines `on MACHINE COMMANDS`, which runs commands in that machine's home directory, and
# fails the test if one of them fails.

# type_on MACHINE COMMANDS: as `on`, but the recipes' variables and functions stay set, as in a terminal.
type_on() {
    on "$1" '[ ! -e .shell ] || . ./.shell
'"$2"'
[ $? -eq 0 ]
{ declare -p n members dir unit archive before DGRAFT_SERVERS DGRAFT_KEY; declare -f install_keys; } >.shell 2>/dev/null || true'
}

# run_block PROGRAM BLOCK
run_block() {
    local first=${2%%$'\n'*} machine
    [[ $first == '# on '* ]] || first='# on a'
    [[ $first =~ ^'# on '([a-d]((, | and )[a-d])*)(', for '(raftd|your own program))?$ ]] || die "no machines in: $first"
    [ "${BASH_REMATCH[5]:-$1}" = "$1" ] || return 0

    for machine in $(tr -d , <<<"${BASH_REMATCH[1]/ and / }"); do
        if [[ $machine != a && $2 == *'$before'* ]]; then # the reader copies this by hand
            type_on a "echo \$before >before && scp before $machine:"
            type_on "$machine" 'before=$(cat before)'
        fi
        type_on "$machine" "$2"
    done
}

# run_blocks PROGRAM: runs the blocks of the text on standard input.
run_blocks() {
    local block blocks
    mapfile -d '' blocks < <(perl -0777 -ne 'print "$_\0" for /^```sh\n(.*?)\n```$/gms')
    [ ${#blocks[@]} -gt 0 ] || die 'a page has no commands'
    for block in "${blocks[@]}"; do run_block "$1" "$block"; done
}

# members.md moves node 2, and says in words that the variables must follow.
note_move() {
    local machine
    for machine in a b c; do
        type_on $machine 'members=${members/b:7001/b:7002} DGRAFT_SERVERS=${DGRAFT_SERVERS/b:7001/b:7002}'
    done
}

# await_archive: waits until the archive has the log's last entry, as it has by the time a person goes on.
await_archive() {
    type_on a 'last_of() { raftctl inspect --json "$1" | sed -n "\$s/.*\"last\": *\([0-9]*\).*/\1/p"; }
raftctl status --wait && last=$(last_of $dir)
for try in {1..600}; do
    if [ "$(last_of $archive)" -ge "$last" ]; then break; fi 2>/dev/null
    sleep 0.2
done
[ $try -lt 600 ]'
}

# lose_site: deletes all that the members and the archiver have stored.
lose_site() {
    local machine
    type_on a 'systemctl stop dgraft-archive@n$n && rm -r $archive'
    for machine in a b c; do type_on $machine 'systemctl stop $unit && rm -r $dir'; done
}

# follow_backup FILE PROGRAM: also does what backup.md assumes, or says only in words.
follow_backup() {
    local mistake='raftctl submit add' keep='/^## Keep an archive/,/^### Copy it/p'
    [ "$2" != raftd ] || mistake='raftctl delete greeting'
    type_on a 'rclone config create bucket alias remote="$PWD/bucket"'
    run_blocks "$2" < <(sed -n "$keep" "$1")
    await_archive
    run_blocks "$2" < <(sed -n '/^### Copy it/,/^## Recover a lost site/p' "$1")
    type_on a '[ -n "$(ls bucket/dgraft)" ] && [ -z "$(grep -rl dglg bucket)" ]'
    lose_site
    run_blocks "$2" < <(sed -n '/^## Recover a lost site/,/^## Undo a mistake/p' "$1")
    run_blocks "$2" < <(sed -n "$keep" "$1")
    await_archive
    type_on a "$mistake && raftctl status --wait"
    await_archive
    run_blocks "$2" < <(sed -n '/^## Undo a mistake/,$p' "$1")
}

# follow_recipes DOCS PROGRAM: PROGRAM is "raftd" or "your own program". No recipe may lose a write that preceded it.
follow_recipes() {
    local write='raftctl submit add' count='raftctl query sum' writes=1 page
    [ "$2" != raftd ] || write='raftctl put "key $(date +%s%N)" value' count='raftctl list | wc -l'
    type_on a n=1 && type_on b n=2 && type_on c n=3 && type_on d n=4
    run_blocks "$2" <"$1/operations.md"

    # members.md says in words that d is prepared like b.
    run_blocks "$2" < <(sed -n '/^### Prepare the machines/,/^### Start the cluster/p' "$1/operations.md" |
        sed -E 's/3=c:7001/&,4=d:7001/; s/^# on (a, )?b and c/# on d/' | perl -0777 -pe 's/^```sh\n# on a.*?^```$//gms')

    for page in members replace backup failures status; do
        type_on a "$write"
        writes=$((writes + 1))
        if [ $page = backup ]; then follow_backup "$1/$page.md" "$2"; else run_blocks "$2" <"$1/$page.md"; fi
        [ "$page $2" != 'members raftd' ] || note_move
        type_on a "raftctl status --wait && [ \"\$($count)\" = $writes ]"
    done
}
