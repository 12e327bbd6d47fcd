# shellcheck shell=bash
# Draws for `tests/run --full` from the commit's hash, so that one commit always gets the same seeds, and the next one
# others. CI draws nothing.
# DGRAFT_COMMIT=HASH repeats what another commit has drawn.

draw_commit() {
    [ -z "${DGRAFT_COMMIT:-}" ] || { echo "$DGRAFT_COMMIT" && return; }
    git -c safe.directory='*' -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse -q --verify HEAD 2>/dev/null || echo unknown
}

# draw PURPOSE COUNT ITEM...: prints so many of the items, one on each line.
draw() {
    local commit item
    commit=$(draw_commit)
    for item in "${@:3}"; do
        echo "$(sha256sum <<<"$commit $1 $item" | cut -c 1-16) $item"
    done | LC_ALL=C sort | sed -n "1,$2s/^[^ ]* //p"
}

# draw_seed PURPOSE: prints a number from 1 to 1,000,000.
draw_seed() {
    echo $((16#$(sha256sum <<<"$(draw_commit) $1" | cut -c 1-8) % 1000000 + 1))
}
