# cmake -P CoreFiles.cmake: writes the protocol core into the current folder as dgraft_core.h and dgraft_core.c. The
# build runs this script, too. It joins the files that core/CMakeLists.txt lists, so their static names must differ.
#
# C text is always quoted here, because CMake would split it at semicolons.
cmake_minimum_required(VERSION 3.16)
get_filename_component(top "${CMAKE_CURRENT_LIST_DIR}/../.." ABSOLUTE)

# append_files(VARIABLE PATH...): appends these files of core/, without the includes that the result does not need.
function(append_files variable)
    set(all "${${variable}}")
    foreach(path IN LISTS ARGN)
        file(READ "${top}/core/${path}" text)
        string(REGEX REPLACE "#include (\"[a-z_./]+\\.h\"|<dgraft/[a-z_]+\\.h>|<(string|stdlib)\\.h>)\n+" "" text "${text}")
        string(APPEND all "\n/* ---- core/${path} ---- */\n\n${text}")
    endforeach()
    set(${variable} "${all}" PARENT_SCOPE)
endfunction()

file(READ "${top}/LICENSE" license)
set(notice "Generated from dgraft's core/ folder: do not edit.\n\n${license}*/\n")

set(public version.h link_names.h types.h status.h message.h event.h action.h core.h)
list(TRANSFORM public PREPEND include/dgraft/)
set(header "/* dgraft_core.h: the Raft protocol as one pure function. Start reading at core.h, the last part.\n${notice}")
append_files(header ${public})

# The reader of the two files has none of the project's scripts.
string(REGEX REPLACE " `tests/checks/layout.sh[^.]*\\." "" header "${header}")

# link_names.h lists the functions of all of dgraft. Only the core's stay.
string(REGEX MATCHALL "\nDGRAFT_LINK\\([a-z0-9_]+\\)" links "${header}")
foreach(link IN LISTS links)
    string(REGEX REPLACE ".*\\((.*)\\)" "\\1" name "${link}")
    string(FIND "${header}" "${name}(" declared)
    if(declared EQUAL -1)
        string(REPLACE "${link}" "" header "${header}")
    endif()
endforeach()

set(source "/* dgraft_core.c: the Raft protocol as one pure function. Compile it as C11 or later.\n${notice}")
string(APPEND source [[
#include "dgraft_core.h"

/* All that the core needs from a C library. They are declared here for platforms that lack the library's headers. */
void *(memcpy)(void *restrict to, const void *restrict from, size_t bytes);
void *(memmove)(void *to, const void *from, size_t bytes);
void *(memset)(void *to, int value, size_t bytes);
int(memcmp)(const void *a, const void *b, size_t bytes);
_Noreturn void(abort)(void);

/* clang would replace memcmp by bcmp, a sixth function. */
#if defined(__clang__)
#if __has_attribute(no_builtin)
__attribute__((no_builtin("memcmp"))) static int compare_memory(const void *a, const void *b, size_t bytes)
{
    return (memcmp)(a, b, bytes);
}
#undef memcmp
#define memcmp compare_memory
#endif
#endif
]])
file(READ "${top}/core/CMakeLists.txt" listed)
string(REGEX MATCH "dgraft_component\\([^)]*" listed "${listed}")
string(REGEX MATCHALL "[a-z0-9_/]+\\.c" sources "${listed}")
append_files(source checks/check.h probes/probe_timer.h probes/skipped_heartbeats.h state.h parts.h ${sources})

file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/dgraft_core.h" "${header}")
file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/dgraft_core.c" "${source}")
