# Keeps dgraft from changing the settings of a project that has it as a folder, and those settings from breaking our
# build. Ordinary variables end with the folder; the cache is shared.

# The parent's rules for its own code do not apply to ours. Unlike -Wno-error, -w also overrides -Werror=NAME.
foreach(setting C_CLANG_TIDY C_CPPCHECK C_CPPLINT C_INCLUDE_WHAT_YOU_USE AUTOMOC AUTORCC AUTOUIC
                LINK_LIBRARIES_ONLY_TARGETS)
    set(CMAKE_${setting} "")
endforeach()
if(NOT DGRAFT_WERROR)
    add_compile_options(-w)
endif()

# The parent's include directories may have headers with the names of ours. System directories are searched last.
get_directory_property(DGRAFT_PARENTS_INCLUDES INCLUDE_DIRECTORIES)
include_directories(SYSTEM ${DGRAFT_PARENTS_INCLUDES})

# Without a build type, dgraft's own files are still optimized. The parent's flags come later, and win.
if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    string(PREPEND CMAKE_C_FLAGS "${CMAKE_C_FLAGS_RELWITHDEBINFO} ")
endif()

# CMake's modules store their results and defaults in the cache, where they would override those of the parent.
get_cmake_property(DGRAFT_PARENTS_CACHE CACHE_VARIABLES)
function(dgraft_clean_cache)
    get_cmake_property(added CACHE_VARIABLES)
    list(REMOVE_ITEM added ${DGRAFT_PARENTS_CACHE})
    list(FILTER added EXCLUDE REGEX "DGRAFT_")
    foreach(name IN LISTS added)
        unset(${name} CACHE)
    endforeach()
endfunction()
cmake_language(DEFER CALL dgraft_clean_cache)
