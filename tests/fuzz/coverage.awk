# Prints the report of tests/fuzz/coverage. It reads three parts: llvm-cov's lines in lcov format, the paths of all
# source files, and the parsers in the format of parsers.txt.

part == "lines" {
    split(substr($0, 4), field, ",")
    if (/^SF:/) {
        file = substr($0, 4 + length(root))
        linked[file] = 1
    } else if (/^FN:/) {
        sub(/.*:/, "", field[2]) # static functions have their file's name in front
        sub(/_layout_[0-9]+$/, "", field[2]) # see dgraft/link_names.h
        begins[file, field[1]] = field[2]
    } else if (/^DA:/) {
        runs[file, field[1]] = field[2] + 0
        last[file] = field[1] + 0
        entered[file] += field[2] > 0
    }
}

part == "sources" {
    sources[++source_count] = $0
}

part == "parsers" && /^[^ #]/ {
    names[++count] = $0
}

part == "parsers" && /^ / {
    pattern = $1
    gsub(/[.]/, "[.]", pattern)
    gsub(/[*]/, "[^/]*", pattern)
    before = lines[count]
    for (i = 1; i <= source_count; i++) {
        if (sources[i] ~ "^" pattern "$") {
            add_file(sources[i])
        }
    }
    if (lines[count] == before && least > 0) {
        faults = faults "\n" names[count] ": no target has any line of" $0
    }
}

# Returns whether the current line of parsers.txt includes this function.
function is_wanted(name,    i, named) {
    for (i = 2; i <= NF; i++) {
        named = named || name ~ "^(" $i ")$"
    }
    return NF == 1 || ($2 == "except" ? !named : named)
}

function add_file(path,    line, name, wanted, named) {
    if (!(path in linked) && least > 0) {
        faults = faults "\n" names[count] ": no target links " path
    }
    for (line = 1; line <= last[path]; line++) {
        if ((path, line) in begins) {
            name = begins[path, line]
            wanted = is_wanted(name)
        }
        if (wanted && (path, line) in runs) {
            lines[count]++
            reached[count] += runs[path, line] > 0
            if (runs[path, line] == 0) {
                missed[count] = missed[count] (named == name ? "" : "\n    " path " " name ":") " " line
                named = name
            }
        }
    }
}

function percent(i) {
    return lines[i] > 0 ? int(100 * reached[i] / lines[i]) : 0
}

# Prints a line for each folder, with its files that are linked but never entered (1), or not linked (0).
function print_files(title, is_linked,    i, folder, name, folders, files, n) {
    for (i = 1; i <= source_count; i++) {
        if ((sources[i] in linked) == is_linked && !entered[sources[i]]) {
            folder = name = sources[i]
            sub(/[^\/]*$/, "", folder)
            sub(/.*\//, "", name)
            if (!(folder in files)) {
                folders[++n] = folder
            }
            files[folder] = files[folder] " " name
        }
    }
    print "\n" title
    for (i = 1; i <= n; i++) {
        print "  " folders[i] ":" files[folders[i]]
    }
}

END {
    for (i = 1; i <= count; i++) {
        printf "%-48s %5d of %5d lines %3d %%%s\n", names[i], reached[i], lines[i], percent(i),
            mode == "--missed" ? missed[i] : ""
        if (percent(i) < least) {
            faults = faults "\n" names[i] ": " percent(i) " % is less than " least " %; see --missed, and add inputs"
        }
    }
    if (least > 0) {
        print_files("Files that no target links:", 0)
        print_files("Files that a target links, and no input reaches:", 1)
    }
    if (faults != "") {
        print faults
        exit 1
    }
}
