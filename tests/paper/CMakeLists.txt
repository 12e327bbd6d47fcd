# Tests named after the sections of Ongaro's dissertation.
function(dgraft_paper_test name)
    dgraft_unit_test(paper_${name} SOURCES test_paper_${name}.c ../unit/core/core_rig.c ../unit/core/core_cluster.c
                     ../unit/core/core_snapshot_rig.c
                     LINKS dgraft::core INCLUDES ${PROJECT_SOURCE_DIR}/tests/unit/core)
    set_tests_properties(unit/paper_${name} PROPERTIES LABELS "unit;paper")
endfunction()

dgraft_paper_test(elections)
dgraft_paper_test(log)
dgraft_paper_test(membership)
dgraft_paper_test(pipeline)
dgraft_paper_test(pre_vote)
dgraft_paper_test(reads)
dgraft_paper_test(restarts)
dgraft_paper_test(snapshots)
dgraft_paper_test(transfer)

# Sessions live above the core.
if(NOT DGRAFT_CORE_ONLY)
    dgraft_unit_test(paper_sessions SOURCES test_paper_sessions.c LINKS dgraft::node)
    set_tests_properties(unit/paper_sessions PROPERTIES LABELS "unit;paper")
endif()
