dgraft_test_helper(recorded_put LINKS kv_client)
dgraft_test_helper(other_program LINKS harness dgraft_kv)
dgraft_test_helper(list_member LINKS dgraft::dgraft)
dgraft_test_helper(odd_raftd LINKS dgraft_kv)
dgraft_test_helper(crashing_program LINKS dgraft::dgraft)
dgraft_test_helper(kv_lines LINKS dgraft::dgraft)
dgraft_test_helper(kv_user LINKS kv_client)
# Strange datagrams, far more than there are others.
dgraft_test_helper(flood LINKS harness dgraft::dgraft)
