# shellcheck shell=bash
# Which folder may see which: design by include path. Sourced by headers.sh and arrows.sh.

# folder_include FOLDER: where its public headers are.
folder_include() {
    case $1 in
    record) echo wire/record/include ;;
    *) echo "$1/include" ;;
    esac
}

# folder_sees FOLDER: the folders whose public headers it may include, itself first.
folder_sees() {
    case $1 in
    core) echo core ;;
    record) echo record core ;;
    wire) echo wire core record ;;
    storage) echo storage core record ;;
    node) echo node core record wire storage ;;
    *) echo "no folder is called $1" >&2 && return 1 ;;
    esac
}

# shellcheck disable=SC2034
FOLDERS=(core record wire storage node)
