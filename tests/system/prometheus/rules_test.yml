# Unit tests of the alert rules, for `promtool test rules`. In each test node 1 has the fault, and the other nodes have
# something similar that is no fault.
rule_files: [../../../tools/prometheus/dgraft.rules.yml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster under load raises no alert
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="3",cluster="demo"}', values: 1x30}
      - {series: 'up{job="j",instance="a"}', values: 1x30}
      - {series: 'dgraft_info{job="j",instance="a",node="1"}', values: 1x30}
      - {series: 'dgraft_leader{node="1"}', values: 1x30}
      - {series: 'dgraft_leader{job="j",instance="a",node="1"}', values: 1x30}
      - {series: 'dgraft_history_wanted_seconds{node="1"}', values: 1000x30}
      - {series: 'dgraft_history_missing_seconds{node="1"}', values: 900x30}
      - {series: 'dgraft_history_wanted_seconds{node="2"}', values: 1000x30}
      - {series: 'dgraft_history_missing_seconds{node="2"}', values: 50x30}
      - {series: 'dgraft_healthy{node="1"}', values: 1x30}
      - {series: 'dgraft_commit_index{node="1"}', values: 50000+6000000x30}
      - {series: 'dgraft_applied_index{node="1"}', values: 0+6000000x30}
      - {series: 'dgraft_peer_lag_entries{node="1",peer="2"}', values: 50000x30}
      - {series: 'dgraft_disk_free_bytes{node="1"}', values: 90000000000-1000000x30}
      - {series: 'up{job="archive",instance="z"}', values: 1x30}
      - {series: 'dgraft_archive_age_seconds{job="archive",instance="z"}', values: 1x30}
      - {series: 'dgraft_archive_gaps_total{job="archive",instance="z"}', values: 0x30}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}

  - name: members and leaders
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="3",cluster="demo"}', values: 1x30}
      - {series: 'up{job="j",instance="a"}', values: 1x9 0x20}
      - {series: 'dgraft_info{job="j",instance="a",node="1"}', values: 1x9 stale}
      - {series: 'up{job="j",instance="retired"}', values: 1x9 stale}
      - {series: 'dgraft_info{job="j",instance="retired",node="2"}', values: 1x9 stale}
      - {series: 'up{job="other",instance="b"}', values: 0x30}
      - {series: 'dgraft_cluster_info{cluster="demo"}', values: 1x30}
      - {series: 'dgraft_up{node="4"}', values: 0x30}
      - {series: 'dgraft_up{node="5"}', values: 1x19 0}
      - {series: 'dgraft_leader{node="1"}', values: 0x30}
      - {series: 'dgraft_healthy{node="1"}', values: 0x30}
      - {series: 'dgraft_leader{node="2"}', values: 1x19 0}
      - {series: 'dgraft_leader{node="3"}', values: 1x30}
      - {series: 'dgraft_healthy{node="3"}', values: 0x30}
      - {series: 'dgraft_peer_silent{node="1",peer="2"}', values: 1x30}
      - {series: 'dgraft_peer_silent{node="1",peer="3"}', values: 0x30}
      - {series: 'dgraft_survivable_failures{node="1"}', values: 0x30}
      - {series: 'dgraft_voters{node="1"}', values: 3x30}
      - {series: 'dgraft_is_leader{node="1"}', values: 1x30}
      - {series: 'dgraft_survivable_failures{node="2"}', values: 0x30}
      - {series: 'dgraft_voters{node="2"}', values: 1x30}
      - {series: 'dgraft_is_leader{node="2"}', values: 1x30}
      - {series: 'dgraft_leader_changes_total{node="1"}', values: 0+1x30}
      - {series: 'dgraft_leader_changes_total{node="2"}', values: 1x10 2 3 4x20}
      - {series: 'dgraft_start_time_seconds{node="1"}', values: 0+60x30}
      - {series: 'dgraft_start_time_seconds{node="2"}', values: 0x10 600x20}
    promql_expr_test:
      - expr: &firing count by (alertname, instance, node, peer, fault, reason) (ALERTS{alertstate="firing",alertname!~".*Archive.*"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftNoMetrics",instance="a"}', value: 1}
          - {labels: '{alertname="DgraftMemberDown",node="4"}', value: 1}
          - {labels: '{alertname="DgraftWritesStopped"}', value: 1} # of job j
          - {labels: '{alertname="DgraftUnhealthy",node="1"}', value: 1}
          - {labels: '{alertname="DgraftUnhealthy",node="3"}', value: 1}
          - {labels: '{alertname="DgraftMemberSilent",node="1",peer="2"}', value: 1}
          - {labels: '{alertname="DgraftNoFailureSurvivable",node="1"}', value: 1}
          - {labels: '{alertname="DgraftFrequentLeaderChanges",node="1"}', value: 1}
          - {labels: '{alertname="DgraftFrequentRestarts",node="1"}', value: 1}
    alert_rule_test:
      - alertname: DgraftMemberSilent
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: demo, node: "1", peer: "2"}
            exp_annotations:
              summary: >-
                Cluster demo: node 1 does not hear member 2. Remedy: start it; if it runs, check its address and its
                network.

  - name: lag, latency and failed requests
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="3",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_commit_index{node="1"}', values: 0+100x30}
      - {series: 'dgraft_applied_index{node="1"}', values: 0+10x30}
      - {series: 'dgraft_peer_lag_entries{node="1",peer="2"}', values: 0+90x30}
      - {series: 'dgraft_peer_lag_entries{node="1",peer="3"}', values: 20x30}
      - {series: 'dgraft_peer_lag_entries{node="1",peer="4"}', values: 0+100x30}
      - {series: 'dgraft_peer_silent{node="1",peer="4"}', values: 1x30}
      - {series: 'dgraft_is_leader{node="1"}', values: 1x30}
      - {series: 'dgraft_proposals_total{node="1",outcome="committed"}', values: 0+100x30}
      - {series: 'dgraft_proposals_total{node="1",outcome="unknown"}', values: 0+4x30}
      - {series: 'dgraft_proposals_total{node="1",outcome="refused"}', values: 0+4x30}
      - {series: 'dgraft_is_leader{node="2"}', values: 0x30}
      - {series: 'dgraft_proposals_total{node="2",outcome="unknown"}', values: 0x30}
      - {series: 'dgraft_proposals_total{node="2",outcome="refused"}', values: 0+100x30}
      - {series: 'dgraft_caller_evictions_total{node="1"}', values: 0+100x30}
      - {series: 'dgraft_caller_evictions_total{node="2"}', values: 5000+10x30}
      - {series: 'dgraft_refused_frames_total{node="1",reason="KEY"}', values: 0+600x30}
      - {series: 'dgraft_refused_frames_total{node="2",reason="REPEATED"}', values: 0+600x30}
      - {series: 'dgraft_sync_duration_seconds_bucket{node="1",le="0.25"}', values: 0+90x30}
      - {series: 'dgraft_sync_duration_seconds_bucket{node="1",le="0.5"}', values: 0+100x30}
      - {series: 'dgraft_sync_duration_seconds_bucket{node="1",le="+Inf"}', values: 0+100x30}
      - {series: 'dgraft_sync_duration_seconds_bucket{node="2",le="0.25"}', values: 0+100x30}
      - {series: 'dgraft_sync_duration_seconds_bucket{node="2",le="+Inf"}', values: 0+100x30}
      - {series: 'dgraft_commit_duration_seconds_bucket{node="1",le="1"}', values: 0+90x30}
      - {series: 'dgraft_commit_duration_seconds_bucket{node="1",le="2.5"}', values: 0+100x30}
      - {series: 'dgraft_commit_duration_seconds_bucket{node="1",le="+Inf"}', values: 0+100x30}
      - {series: 'dgraft_commit_duration_seconds_bucket{node="2",le="1"}', values: 7x30}
      - {series: 'dgraft_commit_duration_seconds_bucket{node="2",le="+Inf"}', values: 9x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftApplyLags",node="1"}', value: 1}
          - {labels: '{alertname="DgraftPeerLags",node="1",peer="2"}', value: 1}
          - {labels: '{alertname="DgraftMemberSilent",node="1",peer="4"}', value: 1}
          - {labels: '{alertname="DgraftProposalsFail",node="1"}', value: 1}
          - {labels: '{alertname="DgraftCallersEvicted",node="1"}', value: 1}
          - {labels: '{alertname="DgraftFramesRefused",node="1",reason="KEY"}', value: 1}
          - {labels: '{alertname="DgraftSlowSyncs",node="1"}', value: 1}
          - {labels: '{alertname="DgraftSlowCommits",node="1"}', value: 1}

  - name: slow stages; node 2 applies little later than it commits, and node 3 is quick all the same
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="3",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_applied_duration_seconds_sum{node="1"}', values: 0+30x30}
      - {series: 'dgraft_applied_duration_seconds_sum{node="2"}', values: 0+30x30}
      - {series: 'dgraft_applied_duration_seconds_sum{node="3"}', values: 0+4x30}
      - {series: 'dgraft_applied_duration_seconds_count{node="1"}', values: 0+100x30}
      - {series: 'dgraft_applied_duration_seconds_count{node="2"}', values: 0+100x30}
      - {series: 'dgraft_applied_duration_seconds_count{node="3"}', values: 0+100x30}
      - {series: 'dgraft_commit_duration_seconds_sum{node="1"}', values: 0+1x30}
      - {series: 'dgraft_commit_duration_seconds_sum{node="2"}', values: 0+10x30}
      - {series: 'dgraft_commit_duration_seconds_sum{node="3"}', values: 0+0.1x30}
      - {series: 'dgraft_commit_duration_seconds_count{node="1"}', values: 0+100x30}
      - {series: 'dgraft_commit_duration_seconds_count{node="2"}', values: 0+100x30}
      - {series: 'dgraft_commit_duration_seconds_count{node="3"}', values: 0+100x30}
      - {series: 'dgraft_callback_seconds_total{node="2",callback="apply"}', values: 0+25x30}
      - {series: 'dgraft_callback_seconds_total{node="2",callback="query"}', values: 0+25x30}
      - {series: 'dgraft_callback_seconds_total{node="3",callback="apply"}', values: 0+45x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftSlowLeader",node="1"}', value: 1}
          - {labels: '{alertname="DgraftProgramBusy",node="2"}', value: 1}

  - name: disks; node 3 is nearly full, and found damage when it started
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="3",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_disk_free_bytes{node="1"}', values: 9000000000-100000000x30}
      - {series: 'dgraft_disk_free_bytes{node="2"}', values: 9000000000x30}
      - {series: 'dgraft_disk_free_bytes{node="3"}', values: 100000000x30}
      - {series: 'dgraft_fault{node="1",fault="poisoned"}', values: 0x19 1}
      - {series: 'dgraft_fault{node="1",fault="snapshot_failed"}', values: 1x30}
      - {series: 'dgraft_fault{node="2",fault="disk_slow"}', values: 0x18 1 1}
      - {series: 'dgraft_fault{node="3",fault="state_differs"}', values: 0x19 1}
      - {series: 'dgraft_difference_last_index{node="1",of="results"}', values: 0x30}
      - {series: 'dgraft_difference_last_index{node="2",of="results"}', values: 0x19 7}
      - {series: 'dgraft_difference_last_index{node="3",of="state"}', values: 0x19 7}
      - {series: 'dgraft_log_time_ahead_seconds{node="1"}', values: 2x30}
      - {series: 'dgraft_log_time_ahead_seconds{node="2"}', values: 86400x30}
      - {series: 'dgraft_damage_found_total{node="1",source="scrub"}', values: 0x10 1x20}
      - {series: 'dgraft_damage_found_total{node="2",source="open"}', values: 1x30}
      - {series: 'dgraft_start_time_seconds{node="2"}', values: -7200+0x30}
      - {series: 'dgraft_damage_found_total{node="3",source="open"}', values: 1x30}
      - {series: 'dgraft_start_time_seconds{node="3"}', values: 0x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftDiskFilling",node="1"}', value: 1}
          - {labels: '{alertname="DgraftDiskFilling",node="3"}', value: 1}
          - {labels: '{alertname="DgraftFault",node="1",fault="poisoned"}', value: 1}
          - {labels: '{alertname="DgraftFault",node="3",fault="state_differs"}', value: 1}
          - {labels: '{alertname="DgraftResultsDiffer",node="2"}', value: 1}
          - {labels: '{alertname="DgraftLogTimeAhead",node="2"}', value: 1}
          - {labels: '{alertname="DgraftLastingFault",node="1",fault="snapshot_failed"}', value: 1}
          - {labels: '{alertname="DgraftDamageFound",node="1"}', value: 1}
          - {labels: '{alertname="DgraftDamageFound",node="3"}', value: 1}

  - name: the states of node 1, which leads, and node 2 have no room; node 3 is only slow
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="3",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_is_leader{node="1"}', values: 1x30}
      - {series: 'dgraft_unhealthy{node="1",cause="state_not_stored"}', values: 1x30}
      - {series: 'dgraft_unhealthy{node="2",cause="state_not_stored"}', values: 1x30}
      - {series: 'dgraft_unhealthy{node="3",cause="state_not_stored"}', values: 0x30}
      - {series: 'dgraft_healthy{node="2"}', values: 0x30}
      - {series: 'dgraft_voters{node="1"}', values: 3x30}
      - {series: 'dgraft_commit_index{node="1"}', values: 0+100x30}
      - {series: 'dgraft_applied_index{node="1"}', values: 0x30}
      - {series: 'dgraft_peer_lag_entries{node="1",peer="2"}', values: 0+100x30}
      - {series: 'dgraft_peer_lag_entries{node="1",peer="3"}', values: 0+90x30}
      - {series: 'dgraft_proposals_total{node="2",outcome="unknown"}', values: 0+4x30}
      - {series: 'dgraft_disk_free_bytes{node="2"}', values: 0x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftNoCommits",node="1"}', value: 1}
          - {labels: '{alertname="DgraftWritesStopped"}', value: 1}
          - {labels: '{alertname="DgraftMajorityLacksRoom"}', value: 1}
          - {labels: '{alertname="DgraftStateNotStored",node="1"}', value: 1}
          - {labels: '{alertname="DgraftStateNotStored",node="2"}', value: 1}
          - {labels: '{alertname="DgraftPeerLags",node="1",peer="3"}', value: 1}

  - name: a full learner is not part of a majority
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x5}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x5}
      - {series: 'dgraft_voters{node="1"}', values: 1x5}
      - {series: 'dgraft_is_leader{node="1"}', values: 1x5}
      - {series: 'dgraft_is_learner{node="2"}', values: 1x5}
      - {series: 'dgraft_unhealthy{node="2",cause="state_not_stored"}', values: 1x5}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="DgraftStateNotStored",node="2"}', value: 1}

  - name: the old samples of a dead node raise no alert of their own
    interval: 1m
    input_series:
      - {series: 'up{job="j",instance="a"}', values: 1x17 0x12}
      - {series: 'dgraft_info{job="j",instance="a",node="1"}', values: 1x17}
      - {series: 'dgraft_disk_free_bytes{job="j",instance="a",node="1"}', values: 9000000000-100000000x17}
      - {series: 'dgraft_leader_changes_total{job="j",instance="a",node="1"}', values: 0+1x17}
      - {series: 'dgraft_info{node="2"}', values: 1x17 stale}
      - {series: 'dgraft_damage_found_total{node="2",source="scrub"}', values: 0x10 1x6 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftNoMetrics",instance="a"}', value: 1}
          - {labels: '{alertname="DgraftWritesStopped"}', value: 1}

  - name: an outage is critical for as long as it lasts, even if no node answers for days
    interval: 1m
    input_series:
      - {series: 'up{job="j",instance="a"}', values: 1x9 0x1600}
      - {series: 'dgraft_info{job="j",instance="a",node="1",cluster="demo"}', values: 1x9 stale}
      - {series: 'dgraft_leader{job="j",instance="a",node="1"}', values: 1x9 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 26h
        exp_samples:
          - {labels: '{alertname="DgraftWritesStopped"}', value: 1}

  - name: no member has the history that was asked for
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x30}
      - {series: 'dgraft_history_wanted_seconds{node="1"}', values: 1000x30}
      - {series: 'dgraft_history_missing_seconds{node="1"}', values: 200x30}
      - {series: 'dgraft_history_wanted_seconds{node="2"}', values: 0x30}
      - {series: 'dgraft_history_missing_seconds{node="2"}', values: 0x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DgraftHistoryShort"}', value: 1}

  - name: the store of node 1 refuses writes because it is full, and that of node 2 for another reason
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x3}
      - {series: 'dgraft_store_bytes{node="1"}', values: 99500000x3}
      - {series: 'dgraft_store_max_bytes{node="1"}', values: 100000000x3}
      - {series: 'dgraft_store_refusals_total{node="1",kind="full"}', values: 0+1x3}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x3}
      - {series: 'dgraft_store_bytes{node="2"}', values: 99500000x3}
      - {series: 'dgraft_store_max_bytes{node="2"}', values: 100000000x3}
      - {series: 'dgraft_store_refusals_total{node="2",kind="other"}', values: 0+1x3}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="DgraftStoreFull",node="1"}', value: 1}

  - name: the remedy for a full store names the limit that binds
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="1",cluster="demo"}', values: 1x7}
      - {series: 'dgraft_store_bytes{node="1"}', values: 90000000x7}
      - {series: 'dgraft_store_max_bytes{node="1"}', values: 100000000x7}
      - {series: 'dgraft_store_limit_info{node="1",limit="volume"}', values: 1x7}
      - {series: 'dgraft_info{node="2",cluster="demo"}', values: 1x7}
      - {series: 'dgraft_store_bytes{node="2"}', values: 90000000x7}
      - {series: 'dgraft_store_max_bytes{node="2"}', values: 100000000x7}
    alert_rule_test:
      - alertname: DgraftStoreNearlyFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: demo, node: "1", limit: volume}
            exp_annotations:
              summary: "Cluster demo: the store of node 1 is nearly full. Enlarge the volumes, or delete keys."
          - exp_labels: {severity: warning, cluster: demo, node: "2"}
            exp_annotations:
              summary: "Cluster demo: the store of node 2 is nearly full. Raise --store-mib, or delete keys."

  - name: a target label does not replace the member's id or the cluster's name
    interval: 1m
    input_series:
      - {series: 'dgraft_info{node="h",cluster="eu",exported_node="1",exported_cluster="demo"}', values: 1x7}
      - {series: 'dgraft_store_bytes{node="h",cluster="eu",exported_node="1"}', values: 90000000x7}
      - {series: 'dgraft_store_max_bytes{node="h",cluster="eu",exported_node="1"}', values: 100000000x7}
      - {series: 'dgraft_store_limit_info{node="h",exported_node="1",limit="x",exported_limit="volume"}', values: 1x7}
    alert_rule_test:
      - alertname: DgraftStoreNearlyFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: demo, node: h, exported_node: "1", limit: volume}
            exp_annotations:
              summary: "Cluster demo: the store of node 1 is nearly full. Enlarge the volumes, or delete keys."

  - name: a restore renames the cluster; then a node and the monitor stop, and later the other node
    interval: 1m
    input_series:
      - {series: 'up{job="j",instance="a"}', values: 1x9 0x20}
      - {series: 'dgraft_info{job="j",instance="a",node="1",cluster="old"}', values: 1x4 stale}
      - {series: 'dgraft_info{job="j",instance="a",node="1",cluster="new"}', values: _x5 1x4 stale}
      - {series: 'up{job="j",instance="b"}', values: 1x19 0x10}
      - {series: 'dgraft_info{job="j",instance="b",node="2",cluster="old"}', values: 1x4 stale}
      - {series: 'dgraft_info{job="j",instance="b",node="2",cluster="new"}', values: _x5 1x14 stale}
      - {series: 'dgraft_leader{job="j",instance="b",node="2"}', values: 2x19 stale}
      - {series: 'up{job="m",instance="c"}', values: 1x9 0x20}
      - {series: 'dgraft_cluster_info{job="m",instance="c",cluster="old"}', values: 1x4 stale}
      - {series: 'dgraft_cluster_info{job="m",instance="c",cluster="new"}', values: _x5 1x4 stale}
    promql_expr_test:
      - expr: &by_cluster count by (alertname, cluster) (ALERTS{alertstate="firing",alertname!~".*Archive.*"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="DgraftNoMetrics",cluster="new"}', value: 2}
      - expr: *by_cluster
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="DgraftNoMetrics",cluster="new"}', value: 3}
          - {labels: '{alertname="DgraftWritesStopped",cluster="new"}', value: 1}

  - name: archivers that lag, have never caught up, are silent or unhealthy, or have a gap; later none is scraped
    interval: 1m
    input_series:
      - {series: 'up{job="j",instance="good"}', values: 1x19 stale}
      - {series: 'dgraft_archive_age_seconds{job="j",instance="good"}', values: 1x8 100 1x10 stale}
      - {series: 'dgraft_archive_gaps_total{job="j",instance="good"}', values: 0x9 1x9 stale}
      - {series: 'up{job="j",instance="lags"}', values: 1x19 stale}
      - {series: 'dgraft_archive_age_seconds{job="j",instance="lags"}', values: 0+10x19 stale}
      - {series: 'up{job="j",instance="never"}', values: 1x19 stale}
      - {series: 'dgraft_archive_age_seconds{job="j",instance="never"}', values: Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf}
      - {series: 'up{job="j",instance="sick"}', values: 1x19 stale}
      - {series: 'dgraft_archive_age_seconds{job="j",instance="sick"}', values: 1x19 stale}
      - {series: 'dgraft_archive_healthy{job="j",instance="sick"}', values: 1x4 0x14 stale}
      - {series: 'up{job="j",instance="silent"}', values: 1x4 0x14 stale}
      - {series: 'dgraft_archive_age_seconds{job="j",instance="silent"}', values: 1x4 stale}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="DgraftArchiveBehind",instance="lags"}', value: 1}
          - {labels: '{alertname="DgraftArchiveBehind",instance="never"}', value: 1}
          - {labels: '{alertname="DgraftArchiveBehind",instance="sick"}', value: 1}
          - {labels: '{alertname="DgraftArchiveBehind",instance="silent"}', value: 1}
          - {labels: '{alertname="DgraftArchiveGap",instance="good"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing",alertname="DgraftArchiveBehind"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="DgraftArchiveBehind"}', value: 1}
