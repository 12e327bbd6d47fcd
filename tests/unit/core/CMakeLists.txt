add_library(core_rig STATIC core_rig.c core_cluster.c core_snapshot_rig.c)
dgraft_compile_options(core_rig)
target_compile_definitions(core_rig PRIVATE _GNU_SOURCE)
target_link_libraries(core_rig PUBLIC dgraft::core PRIVATE dgraft_criterion)

dgraft_test_program(core SLOWER core_random LINKS core_rig)

dgraft_add_test(unit/core_adopt TIER ci
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/core_adopt.sh" "${PROJECT_SOURCE_DIR}/core/state.h"
            "${PROJECT_SOURCE_DIR}/core/checks/adopt.c")
