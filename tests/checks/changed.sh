# shellcheck shell=bash
# Says which files the linters of CI look at. Both lists depend only on the history, and not on a commit's hash or date.
# Sourced from the top of the tree.

# A fresh clone does not show where a change begins, so the linters go back this many commits, or to the last release.
CHANGE_COMMITS=60

git_here() {
    git -c safe.directory='*' -c core.quotePath=false "$@"
}

release_commit() {
    local commit
    read -r _ commit < <(tests/delivery/compat/release --last)
    git_here rev-parse -q --verify "$commit^{commit}" ||
        { echo 'this needs the history: git fetch --unshallow' >&2 && return 1; }
}

# changed_files [OPTION...]: those that differ from the commit DGRAFT_BASE, or from where the change begins, by more than
# their names. The options are those of `git diff`.
changed_files() {
    local base=${DGRAFT_BASE:-}
    if [ -z "$base" ]; then
        base=$(release_commit) || return
        [ "$(git_here rev-list --first-parent --count "$base..HEAD")" -le $CHANGE_COMMITS ] || base=HEAD~$CHANGE_COMMITS
    fi

    # A renamed file has two names, of which the second counts.
    git_here diff --numstat -M -l0 --diff-filter=d "$@" "$base" -- | awk -F '\t' '$1 + $2 > 0 { print $3 }' |
        sed -E 's/\{[^}]* => ([^}]*)\}/\1/; s/.* => //; s,//,/,'
}

# new_files: those that the last release did not have.
new_files() {
    local release
    release=$(release_commit) || return
    git_here diff --name-only -M -l0 --diff-filter=A "$release" --
}
