dgraft_test_program(record LINKS dgraft::record INCLUDES ${DGRAFT_RECORD_FOLDERS})
