#!/bin/bash
# modules.sh BUILD [--object FOLDER FILE | --source FILE | --client FILE]: the code of node/ keeps the order of layers.txt.
#   - No object uses a symbol of a higher folder, so their calls form no cycle. Only the driver's top steps the core.
#   - The driver does not call dgraft_storage_free_bytes, which returns 0 for unknown space.
#   - The calls between the files of node/client form no cycle.
#   - No file assigns to a field of another of the driver's modules, or of the client's.
# The options add a fault, for the test of this check.
set -euo pipefail
shopt -s nullglob
cd "$(dirname "$0")/../.."
export LC_ALL=C
build=$1
mapfile -t FOLDERS < <(grep '^node/' tests/checks/layers.txt) # from the bottom up
status=0

complain() {
    while IFS= read -r line; do
        [ -z "$line" ] || { echo "$line" && status=1; }
    done
}

complain < <(find node -name '*.[ch]' -not -path 'node/include/*' -printf '%h\n' | sort -u |
    grep -vxFf <(printf '%s\n' "${FOLDERS[@]}") | sed 's/$/ has no line in tests\/checks\/layers.txt/')

# Prints "FOLDER TYPE SYMBOL" for all external symbols.
symbols() {
    local folder component objects
    for folder in "${FOLDERS[@]}"; do
        objects=("$folder"/*.c)
        component=node
        [[ $folder != node/testing* ]] || component=node/testing
        objects=("${objects[@]/#$component/$build/$component/CMakeFiles/dgraft_${component#*/}_objects.dir}")
        objects=("${objects[@]/%/.o}")
        [ "${2:-} node/${3:-}" != "--object $folder" ] || objects+=("$4")
        [ ${#objects[@]} -eq 0 ] || nm -gP "${objects[@]}" | awk -v "folder=$folder" '!/:$/ { print folder, $2, $1 }' || return 1
    done
}
found=$(symbols "$@")
# shellcheck disable=SC2016 # for awk
complain < <(awk -v "folders=${FOLDERS[*]}" '
    BEGIN { for (i = split(folders, names); i > 0; i--) level[names[i]] = i }
    $2 != "U" { home[$3] = $1 }
    $2 == "U" { used[$1 " " $3] }
    END {
        for (use in used) {
            split(use, part, " ")
            if (part[2] in home && level[home[part[2]]] > level[part[1]]) print part[1] " uses " part[2] " of " home[part[2]]
            if (part[2] ~ /^dgraft_step(_layout|$)/ && part[1] !~ /(driver|flight)$/) print part[1] " steps the core"
            if (part[2] == "dgraft_storage_free_bytes" && part[1] ~ /driver/) print part[1] " must measure with space_rules.h"
        }
    }' <<<"$found" | sort)

# Prints "CALLED CALLER" for the files of node/client.
client_calls() {
    local objects=(node/client/*.c)
    objects=("${objects[@]/#node/$build/node/CMakeFiles/dgraft_node_objects.dir}")
    objects=("${objects[@]/%/.o}")
    [ "${2:-}" != --client ] || objects+=("$3")
    nm -gAP "${objects[@]}" | sed -E 's|^.*/||; s/\.o: / /' | awk '
        $3 != "U" { home[$2] = $1 }
        $3 == "U" { used[$1 " " $2] }
        END { for (use in used) if (split(use, part, " ") && part[2] in home) print home[part[2]], part[1] }'
}
calls=$(client_calls "$@")
[ -n "$calls" ] || complain <<<'no calls were found in node/client'
complain < <(tsort <<<"$calls" 2>&1 >/dev/null | sed -E 's/^tsort: //; s|.*contains a loop:|these files of node/client call each other in a cycle:|')

sources=(node/driver/*.[ch] node/driver/*/*.[ch])
[ "${2:-}" != --source ] || sources+=("$3")
owners='(base|jobs|log|peers|sender|requests|forwarder|applier'
owners+='|feed|compactor|quarantine|snapshotter|scrubber|health_tracker)'
complain < <(grep -nE "(driver->$owners\.|[a-z]->$owners->)[][a-z_.>-]+( [-+|&]?= |\+\+|--;)" "${sources[@]}" |
    sed 's/$/  <- assigns to another module/')

# PART OWNERS: only these files of the client assign to that part of it.
while read -r part owners; do
    complain < <(grep -nE "${part}[][a-z_.>-]*( [-+|&]?= |\+\+|--;)" node/client/{,*/}*.c | grep -vE "/client_($owners)\.c:" |
        sed 's/$/  <- assigns to another module/')
done <<'END'
(client->servers\.|[^.>]server->) servers?
gateway redial
client->socket\. socket
client->keys\. keys
client->search\. search|target
client->status_poll\. status_poll|status_request
retry_at_ns attempt
client->(ordinary|awake|request)_count table
(attempt(->|\.)state|may_be_done) attempt|request|send
END
exit $status
