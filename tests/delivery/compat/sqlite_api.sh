#!/bin/bash
# sqlite_api.sh PREFIX: prints what programs and scripts may rely on of the replicated SQLite that is installed in PREFIX,
# one thing a line: the libraries' symbols, the options and exit codes of dgraft-sqlite, the parameters of a URI, and the
# pragmas.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
export LC_ALL=C DGRAFT_WITHOUT_KEY=1
prefix=$(realpath "$1")
PATH=$prefix/bin:$PATH
cd "$work"

for library in libdgraft_sqlite.so libdgraft_sqlite_preload.so; do
    readelf -d "$prefix/lib/$library" | sed -n "s/.*(SONAME).*\[\(.*\)\]/soname $library \1/p"
    nm -D --defined-only "$prefix/lib/$library" | awk -v library=$library '$3 ~ /^(dgraft|sqlite3)_/ { print "symbol", library, $3 }'
done
for command in serve import export restore decode; do options "dgraft-sqlite $command"; done

raftctl key new app.key >/dev/null
sqlite3 plain.db 'CREATE TABLE t AS SELECT 1 AS x'
exits <<'END'
dgraft-sqlite
dgraft-sqlite --help
dgraft-sqlite --version
dgraft-sqlite nonsense
dgraft-sqlite import plain.db
dgraft-sqlite import missing.db new.db
dgraft-sqlite import plain.db imported.db --id 1 --members 1=127.83.0.1:7001 --key app.key --wait-ms 60000
dgraft-sqlite import plain.db imported.db --id 1 --members 1=127.83.0.1:7001
dgraft-sqlite export imported.db exported.db
dgraft-sqlite export imported.db exported.db
dgraft-sqlite export plain.db new.db
dgraft-sqlite restore imported.db restored.db --id 1 --members 1=127.83.0.1:7001
dgraft-sqlite restore app.key new.db
dgraft-sqlite serve plain.db
dgraft-sqlite serve missing.db
dgraft-sqlite serve new.db --id 0
dgraft-sqlite decode
dgraft-sqlite decode plain.db
END

# An unknown parameter is ignored, so each one must show: these in the card, and the others by their effects.
# extension.sh uses directory_lost=1.
settings=(id=1 'members=1=127.83.0.1:7001' listen=127.83.0.1:7001 key=app.key leaders=1 keep_log=24h election_timeout_ms=100
    first_start_ms=60000 save_after_mib=2 no_early_election=1 wait_ms=60000)
sql "$prefix" "app.db?$(IFS='&' && echo "${settings[*]}")" 'CREATE TABLE t (x)' 'PRAGMA dgraft_status' >status
sed "/^#/d; /^started_as/d; s,$work/,,; s/^/card /" app.db
sql "$prefix" app.db 'PRAGMA dgraft_error' | sed 's/.*/pragma dgraft_error/' # an unknown one prints no line
jq -r 'to_entries[] | "pragma dgraft_status \(.key) \(.value | type)"' status

! sql "$prefix" 'app.db?guest=1&wait_ms=100' 'SELECT x FROM t' 2>/dev/null && echo 'uri guest=1 does not start the member'

for node in 1 2; do serve_sqlite $node "$prefix" --id $node --members "$(members 2)"; done
patiently sql "$prefix" 'm1?vfs=dgraft&guest=1' 'CREATE TABLE IF NOT EXISTS t (x)'
stop TERM 2
sql "$prefix" 'm1?guest=1&local=1&wait_ms=60000' 'SELECT x FROM t' && echo 'uri local=1 reads without a majority'
stop TERM 1
