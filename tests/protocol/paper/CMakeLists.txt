# Tests named after the sections of Ongaro's dissertation.
set_property(DIRECTORY PROPERTY LABELS paper)
if(DGRAFT_CORE_ONLY)
    dgraft_omit_tests(paper_sessions) # sessions live above the core
    dgraft_test_program(paper KIND paper LINKS core_rig)
else()
    dgraft_test_program(paper KIND paper LINKS dgraft::node core_rig)
endif()
