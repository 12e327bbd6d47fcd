# Completion of raftd and raftctl for bash. It asks the program's --help, so it knows every version.
# shellcheck shell=bash

_dgraft_complete() {
    local program=${1/#\~\//$HOME/} word=$2 previous=$3 help commands path=() typed words
    local option='^ +(-[[:alnum:]?], )*--'
    local listed='s/^  ([a-z]+) {2,}[a-z].*/\1/p'
    help=$("$program" --help 2>/dev/null) || return
    # A command is the first word that the help lists; its own help may list subcommands. raftd has no commands.
    commands=$(sed -nE "$listed" <<<"$help")
    for typed in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        if [[ -n $typed && $'\n'$commands$'\n' == *$'\n'"$typed"$'\n'* ]]; then
            path+=("$typed")
            help=$(ARGP_HELP_FMT=rmargin=10000 "$program" "${path[@]}" --help 2>/dev/null)
            commands=$(sed -nE "$listed" <<<"$help")
        fi
    done
    [[ $previous != = ]] || previous=${COMP_WORDS[COMP_CWORD - 2]} # bash splits --name=value
    if [[ $word == -* ]]; then
        words=$(sed -nE "s/$option(([^ ]+, )*[^ ]+).*/--\2/p" <<<"$help" | grep -oE -- '--[a-z][a-z0-9-]*')
    elif [[ $previous =~ ^--[a-z0-9-]+$ && $help == *" $previous="* ]]; then
        words=$(sed -nE "s/$option${previous#--}=([a-z]+(\|[a-z]+)+)( .*)?$/\2/p" <<<"$help" | tr '|' ' ')
    else
        words=$commands
    fi
    mapfile -t COMPREPLY < <(compgen -W "${words:-}" -- "$word" | sort -u)
}

complete -o default -F _dgraft_complete raftd raftctl
