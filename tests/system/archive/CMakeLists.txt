# `raftctl archive` with real processes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
set(built PROPERTIES ENVIRONMENT "DGRAFT_BUILD=${PROJECT_BINARY_DIR}")
dgraft_add_test(archive/cases TIER ci KIND unit NEEDS raftctl raftd
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/test_archive.py" -v ${built})
foreach(name health histories readers)
    dgraft_add_test(archive/${name} TIER ci KIND unit NEEDS raftctl raftd
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py" -v ${built})
endforeach()

# Debian's Python cannot load an extension that has sanitizers.
if(NOT DGRAFT_SANITIZE)
    foreach(program raftd sqlite)
        set(lost_site COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/lost_site.py" ${program})
        set(needs KIND unit NEEDS raftctl raftd dgraft-sqlite dgraft_sqlite_preload)
        dgraft_add_test(archive/lost_site_${program} TIER ci ${needs} ${lost_site} --kills 2 --points 3 ${built})
        dgraft_add_test(archive/lost_site_${program}_long TIER system ${needs} ${lost_site} ${built})
    endforeach()
endif()
