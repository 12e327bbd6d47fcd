#!/bin/bash
# run.sh BUILD: installs BUILD under a prefix of its own and is a stranger to it: programs in C11 and C++17, with the core
# alone and with all, found by CMake and by pkg-config, compiled without a warning, and run. The program in README.md and
# those in docs/examples are among them, as they stand there, also with the shared library, and in Go and Rust.
set -euo pipefail
cd "$(dirname "$0")/../../.."
build=$1
source tests/support/harness.sh
make_work
prefix=$work/prefix
strict=(-Wall -Wextra -Wpedantic -Werror -D_POSIX_C_SOURCE=200809L)

say() {
    printf '\n== %s\n' "$*"
}

# example NAME: adds a program from standard input, with this test's own address.
example() {
    sed "s/127\.0\.0\.1:700/$host:700/g; s/htonl(INADDR_LOOPBACK)/inet_addr(\"$host\")/" >"$work/examples/$1.c"
    grep -q 'int main(' "$work/examples/$1.c" || { echo "$1 is no program" && exit 1; }
}
mkdir "$work/examples"
example readme_example < <(sed -n '/^```c$/,/^```$/{/^```/!p}' README.md)
for source in docs/examples/*.c; do # tests/fuzz/selftest builds the harness
    [[ $source == */fuzz_harness.c ]] || example "$(basename "$source" .c)" <"$source"
done

say installing
cmake --install "$build" --prefix "$prefix"
for tool in raftd raftctl; do
    "$prefix/bin/$tool" --help >/dev/null || { echo "$tool does not run from where it is installed" && exit 1; }
done
cmp tools/prometheus/dgraft.rules.yml "$prefix/share/dgraft/dgraft.rules.yml"
(cd "$work" && cmake -P "$OLDPWD/tools/cmake/CoreFiles.cmake")
for file in dgraft_core.{c,h}; do cmp "$work/$file" "$prefix/share/dgraft/core/$file"; done
diff -r docs/examples/core/host "$prefix/share/dgraft/core/host"
# Nothing installed may know where it was built.
if grep -rlF "$PWD" "$prefix/include" "$prefix/lib/cmake" "$prefix/lib/pkgconfig"; then
    echo 'these files know the build tree' && exit 1
fi
mv "$prefix" "$work/moved" # nor where it was installed first
prefix=$work/moved
export PKG_CONFIG_PATH=$prefix/lib/pkgconfig

# works PROGRAM...: each does what it is for. What wants a directory gets a new one.
works() {
    local program directory
    for program in "$@"; do
        directory=$(mktemp -d)
        echo "\$ $(basename "$program")"
        case $program in
        *_core | *_test) "$program" ;;
        */counter) tests/delivery/install/three_count.sh "$program" ;;
        */sqlite) tests/delivery/install/three_notes.py "$program" ;;
        */uv_server) tests/delivery/install/three_servers.py "$program" ;;
        */console) tests/delivery/install/four_consoles.sh "$program" ;;
        */client) PATH=$prefix/bin:$PATH tests/delivery/install/one_client.sh "$program" ;;
        */tickets) tests/delivery/install/three_tickets.sh "$program" ;;
        */job_queue) tests/system/callers/job_queue.py "$program" "${program}_worker" "$prefix/bin/raftctl" ;;
        */locks) "$program" --check ;;
        */own_loop) tests/delivery/install/three_count.sh "$program" new ;;
        *readme_example | *_counter)
            for start in 1 2; do # started again, it finds its data
                "$program" "$directory/data" | tee "$directory/said"
                grep -qx "counted to $start" "$directory/said"
            done
            ;;
        */one_thread)
            for count in 100 200; do
                "$program" "$directory/data" | tee "$directory/said"
                grep -qx "the nodes have counted to $count, $count and $count" "$directory/said"
            done
            ;;
        *) "$program" "$directory/node" ;;
        esac
        rm -rf "$directory"
    done
}

say 'found by CMake'
cmake -S tests/delivery/install -B "$work/build" -DCMAKE_PREFIX_PATH="$prefix" -DDGRAFT_EXAMPLES="$work/examples"
cmake --build "$work/build" -j "$(nproc)"
works "$work/build"/{c_core,cxx_core,c_node,cxx_node,readme_example,shared_counter,counter,locks,one_thread,sqlite,uv_server}
works "$work/build"/{console,client,node_counter,tickets,job_queue,periodic_job_test}

say 'found by pkg-config'
[ "$(pkg-config --modversion libdgraft)" = "$(pkg-config --modversion libdgraft_core)" ]
pkg-config --print-errors --exists 'libdgraft >= 0.1' 'libdgraft_core >= 0.1'
version=$(pkg-config --modversion libdgraft)
grep -q "^| $version |" CHANGELOG.md || { echo "the table in CHANGELOG.md lacks version $version" && exit 1; }
for tool in raftd raftctl; do
    [ "$("$prefix/bin/$tool" --version)" = "$tool $version" ] || { echo "$tool does not report $version" && exit 1; }
done
read -ra core < <(pkg-config --static --cflags --libs libdgraft_core)
read -ra all < <(pkg-config --static --cflags --libs libdgraft)
read -ra plain < <(pkg-config --cflags --libs libdgraft) # it is an archive: without --static it must link, too
mkdir "$work/pc"
gcc -std=c11 "${strict[@]}" tests/delivery/embed/embed_core.c "${core[@]}" -o "$work/pc/c_core"
gcc -std=c11 "${strict[@]}" tests/delivery/embed/embed_node.c "${all[@]}" -o "$work/pc/c_node"
g++ -std=c++17 "${strict[@]}" tests/delivery/install/stranger_core.cc "${core[@]}" -o "$work/pc/cxx_core"
g++ -std=c++17 "${strict[@]}" tests/delivery/install/stranger_node.cc "${plain[@]}" -o "$work/pc/cxx_node"
gcc -std=c11 "${strict[@]}" "$work/examples/own_loop.c" "${core[@]}" -o "$work/pc/own_loop"
works "$work/pc"/{c_core,cxx_core,c_node,cxx_node,own_loop}
for alone in "$work/pc/c_core" "$work/build/c_core" "$work/pc/own_loop"; do
    if ldd "$alone" | grep -E 'xxhash|isal|sodium|crypto|nng|jansson'; then
        echo 'the core alone wants a library' && exit 1
    fi
done

say 'the shared library, and the archive beside it'
read -ra shared < <(pkg-config --cflags --libs libdgraft-shared)
gcc -std=c11 "${strict[@]}" "$work/examples/readme_example.c" "${shared[@]}" -o "$work/pc/shared_counter"
LD_LIBRARY_PATH=$prefix/lib works "$work/pc/shared_counter"
for program in "$work"/{pc,build}/shared_counter; do
    grep -qF '[libdgraft_shared.so.0]' < <(readelf -d "$program") || { echo "$program does not load the library" && exit 1; }
done
if readelf -d "$work"/{pc,build}/c_node | grep libdgraft; then
    echo 'the names of the archive have linked the shared library' && exit 1
fi

if readelf -d "$prefix"/lib/libdgraft_{shared,sqlite}.so | grep -E 'libnng|libisal|libsqlite3'; then
    echo 'a shared library loads what it does not need' && exit 1
fi

say 'statically, and with mold'
gcc -static "$work/examples/readme_example.c" "${all[@]}" -o "$work/static_counter"
gcc -fuse-ld=mold -Wl,--gc-sections "$work/examples/readme_example.c" "${plain[@]}" -o "$work/mold_counter"
works "$work"/{static,mold}_counter

say 'with -static, and without loading nng'
tests/delivery/install/linking/run "$prefix"

say 'Go and Rust'
cp -r docs/examples/{go,rust} "$work"
(
    cd "$work/go"
    export GOCACHE=$work/go-cache GOPATH=$work/go-path GOPROXY=off GOFLAGS=-buildvcs=false CGO_ENABLED=1
    gofmt -d . | diff /dev/null -
    go vet
    go build -o ../go_counter
)
RUSTFLAGS='-D warnings' cargo build --offline --manifest-path "$work/rust/Cargo.toml" --target-dir "$work/rust/target"
mv "$work/rust/target/debug/counter" "$work/rust_counter"
works "$work"/{go,rust}_counter
for program in "$work"/{go_counter,mold_counter,pc/c_node,build/c_node} "$prefix/lib/libdgraft_shared.so.0"; do
    grep -q ' U EVP_' < <(nm -D "$program") || { echo "$program does not use libcrypto" && exit 1; }
done

say 'the tutorial'
PATH=$prefix/bin:$PATH timeout 300 tests/delivery/install/tutorial

say 'by the commands in the manual'
# shellcheck disable=SC2016 # $work is for eval
mapfile -t typed < <(sed -n 's,^    \(cc .* -o \)\([a-z_]*\)$,\1"$work/typed_\2",p' docs/{embedding,callers,state-on-disk,client,node,test-your-service}.md)
[ ${#typed[@]} -ge 3 ]
for command in "${typed[@]}"; do eval "$command"; done
works "$work/typed_job_queue_test"

say 'replica.h, caller.h, kv.h and test_cluster.h, with all warnings'
for compiler in 'gcc -std=c11 -x c' 'clang -std=c11 -x c' 'g++ -std=c++17 -x c++' 'g++ -std=c++20 -x c++' 'clang++ -std=c++17 -x c++' \
    'clang++ -std=c++20 -x c++'; do
    # shellcheck disable=SC2086 # a compiler and its options
    $compiler -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror -fsyntax-only -I"$prefix/include" \
        "$prefix/include/dgraft/"{replica,caller,kv,test_cluster}.h
done
