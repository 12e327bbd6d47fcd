# Keeps dgraft from changing the settings of a project that has it as a folder. Ordinary variables end with the folder;
# the cache is shared.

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
