#!/bin/bash
# api.sh INCLUDE: prints what the public headers in INCLUDE/dgraft declare, one thing a line: headers, constants,
# enumerators with their numbers, types, the fields of each struct with their places, and functions. It also prints the
# sizes of the structs that must not grow, because functions without the suffix of link_names.h take them.
#
# clang prints all declarations in one form, whatever the headers' layout is. Its versions differ in where they print
# attributes, so it is not shown any; in the spelling of bool; and in (void) for (). Left out are alignments and the
# sizes of arrays, which may grow, and fields called `reserved`, which get their names when they are used.
set -euo pipefail
cd "$1"
export LC_ALL=C
all=$(mktemp --suffix .c)
trap 'rm -f "$all"' EXIT

options=(-std=c11 -D_POSIX_C_SOURCE=200809L '-D__attribute__(x)=' -I.)
for header in dgraft/*.h; do
    echo "header <$header>"
    echo "#include <$header>" >>"$all"
done

clang "${options[@]}" -E -dM "$all" | sed -nE '/_H $/d; s/^#define (DGRAFT_[A-Z0-9_]+).*/constant \1/p' | sort
clang "${options[@]}" -fsyntax-only -Xclang -fdump-record-layouts-complete "$all" | awk '
    / 0 \| struct / && name == "" { name = $4; fields = 0 }
    name != "" { fields++ }
    /sizeof=/ { if (name ~ /^dgraft_(kv_|feed_|caller_|replica_(member|command|check_report)$)/) print "fixed", name, fields - 2, "fields", $2; name = "" }'
clang "${options[@]}" -fsyntax-only -Xclang -ast-print "$all" |
    sed -E '/^[a-z]/s/\(void\)( \{|;)$/()\1/; s/ _Alignas\([^;]*\)//; s/_Bool/bool/g; s/\[[0-9]+\]/[]/g' | awk '
    /^(struct|enum) dgraft_[a-z0-9_]+ \{$/ { kind = $1; name = $2; place = 0; next }
    /^}/ { kind = "" }
    kind != "" { sub(/^ +/, ""); sub(/[;,]$/, "") }
    kind == "enum" { print "enumerator " $0 }
    kind == "struct" && /^union \{$/ { name = name " union"; next }
    kind == "struct" && /^\} / { sub(/ union$/, "", name); place++; next }
    kind == "struct" && !/ reserved(_later)?(\[\])?$/ { print "field " name (name ~ / union$/ ? " " : " " ++place " ") $0; next }
    /^typedef .*dgraft_/ { sub(/;$/, ""); sub(/^typedef/, "type"); print }
    /^[a-z].*[ *]dgraft_[a-z0-9_]+\(.*\)( \{|;)$/ && !/^typedef/ { sub(/^static inline /, ""); sub(/( \{|;)$/, ""); print "function " $0 }'
