dgraft_test_program(record LINKS dgraft::record)
