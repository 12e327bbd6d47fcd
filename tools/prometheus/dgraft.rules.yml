# Prometheus alert rules for dgraft. List this file under `rule_files` in prometheus.yml. The rules work whether
# Prometheus scrapes each node, or `raftctl serve` for a whole cluster. Adapt the thresholds to your disks and network.
#
# A critical alert means that writes do not work or are about to stop, or that data is wrong or in danger. A fault of
# one member is a warning, as long as another one could fail, too. Scrape all nodes of a cluster in one job, and give
# clusters of the same name different jobs.
#
# If a target has a label that dgraft uses too, such as `node` or `cluster`, Prometheus renames dgraft's label to
# `exported_node` or `exported_cluster`. The rules accept both names of each label.
groups:
  - name: dgraft
    rules:
      # The nodes that answer now. An alert that is joined with this gets the cluster's name, and ends when its node
      # does, although the node's old samples are still within the alert's range.
      - record: node:dgraft_info:live
        expr: >
          group by (job, instance, node, exported_node, cluster) (
          label_replace(dgraft_info, "cluster", "$1", "exported_cluster", "(.+)"))
          unless on (job, instance) up == 0 unless on (job, instance, node, exported_node) dgraft_up == 0

      - record: instance:dgraft_monitor:live
        expr: >
          group by (job, instance, cluster) (
          label_replace(dgraft_cluster_info, "cluster", "$1", "exported_cluster", "(.+)"))

      # The causes and faults that are present.
      - record: node:dgraft_unhealthy:now
        expr: label_replace(dgraft_unhealthy == 1, "cause", "$1", "exported_cause", "(.+)")

      - record: node:dgraft_fault:now
        expr: label_replace(dgraft_fault == 1, "fault", "$1", "exported_fault", "(.+)")

      # The targets that are nodes, and those that are monitors. Each is remembered for as long as it is scraped, so a
      # target that is retired must be removed from prometheus.yml. The value is the time of its last answer. A restore
      # renames a cluster, so only the name in that answer counts.
      - record: instance:dgraft_monitor:known
        expr: >
          (time() * instance:dgraft_monitor:live
          or on (job, instance) topk by (job, instance) (1, last_over_time(instance:dgraft_monitor:known[1d])))
          and on (job, instance) up

      - record: instance:dgraft_node:known
        expr: >
          (time() * group by (job, instance, cluster) (
          label_replace(dgraft_info, "cluster", "$1", "exported_cluster", "(.+)"))
          or on (job, instance) topk by (job, instance) (1, last_over_time(instance:dgraft_node:known[1d])))
          and on (job, instance) up

      # A node that is cut off, is not a member, or has a fault of its own, misses the leader. That is no outage while
      # another one is in contact with a leader.
      - record: cluster:dgraft_leader:heard
        expr: >
          group by (job, cluster) ((dgraft_leader > 0
          unless on (job, instance, node, exported_node)
          node:dgraft_unhealthy:now{cause=~"removed|no_leader|takes_no_part|disk_hangs"})
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live)

      # A leader whose state is lost or has no room stays only if no other member can take over.
      - record: node:dgraft_commits:stopped
        expr: >
          (dgraft_is_leader == 1
          and on (job, instance, node, exported_node) node:dgraft_unhealthy:now{
          cause=~"nothing_committed|stuck|state_lost|state_not_stored|writes_wait_for_snapshot"})
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live

      # One alert for the whole outage, whichever nodes lead and fail meanwhile. `raftctl serve` judges that itself.
      - alert: DgraftWritesStopped
        expr: >
          group by (job, cluster) (
          (dgraft_cluster_writes_stopped == 1) * on (job, instance) group_left (cluster) instance:dgraft_monitor:live
          or node:dgraft_commits:stopped
          or (instance:dgraft_node:known unless on (job, instance) instance:dgraft_monitor:known
          unless on (job, cluster) cluster:dgraft_leader:heard))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: writes do not work, or no node answers. `raftctl status` says why.

      - alert: DgraftNoMetrics
        expr: >
          (instance:dgraft_monitor:known or on (job, instance) instance:dgraft_node:known)
          unless on (job, instance) ((dgraft_info or dgraft_cluster_info) and on (job, instance) up == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: {{ $labels.instance }} gives no metrics. Remedy: start it; if it runs, check
            its address and its network.

      # The next three need `raftctl serve`.
      - alert: DgraftClusterUnreachable
        expr: >
          (dgraft_cluster_reachable == 0)
          * on (job, instance) group_left (cluster) instance:dgraft_monitor:live
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: no member answers the monitor {{ $labels.instance }}. Check the members, and
            its --servers and --key.

      - alert: DgraftClusterUnhealthy
        expr: >
          (dgraft_cluster_healthy == 0 unless dgraft_cluster_reachable == 0 unless dgraft_cluster_writes_stopped == 1)
          * on (job, instance) group_left (cluster) instance:dgraft_monitor:live
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the monitor finds it unhealthy. `raftctl status` says why.

      - alert: DgraftMemberDown
        expr: >
          (dgraft_up == 0 unless on (job, instance) dgraft_cluster_reachable == 0)
          * on (job, instance) group_left (cluster) instance:dgraft_monitor:live
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: member {{ or $labels.exported_node $labels.node }} does not answer the
            monitor. Remedy: start it; if it runs, check its address and its network.

      - record: node:dgraft_leader:missing
        expr: >
          (dgraft_leader == 0
          unless on (job, instance, node, exported_node)
          node:dgraft_unhealthy:now{cause=~"removed|not_accepted|takes_no_part|disk_hangs"})
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
          unless on (job, cluster) cluster:dgraft_leader:heard

      - alert: DgraftNoLeader
        expr: node:dgraft_leader:missing
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} knows no leader.
            `raftctl status` says why.

      - alert: DgraftNoCommits
        expr: node:dgraft_commits:stopped
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the leader, node {{ or $labels.exported_node $labels.node }}, completes no
            command. `raftctl status` says why.

      - alert: DgraftDiskHangs
        expr: >
          node:dgraft_unhealthy:now{cause="disk_hangs"}
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the disk of node {{ or $labels.exported_node $labels.node }} hangs. Remedy:
            check the disk and the path to it.

      # Such a node lags on purpose, lets its calls wait, and makes no snapshot. The alerts for those leave it out.
      - record: node:dgraft_unhealthy:not_stored
        expr: >
          node:dgraft_unhealthy:now{cause="state_not_stored"}
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live

      - alert: DgraftStateNotStored
        expr: node:dgraft_unhealthy:not_stored
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} cannot store its state,
            which is whole. Remedy: free disk space for its state or unlock it, but do not delete it; the member resumes
            by itself.

      # Several monitors may report the same member.
      - alert: DgraftMajorityLacksRoom
        expr: >
          2 * count by (job, cluster) (group by (job, cluster, node) (label_replace(
          (node:dgraft_unhealthy:not_stored or node:dgraft_fault:now{fault="disk_full"}
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live)
          unless on (job, instance, node, exported_node) dgraft_is_learner == 1,
          "node", "$1", "exported_node", "(.+)")))
          >= max by (job, cluster) (dgraft_voters
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: no majority has disk space, so writes have stopped or soon will.
            `raftctl status` names the members.

      - alert: DgraftUnhealthy
        expr: >
          (dgraft_healthy == 0
          unless on (job, instance, node, exported_node) node:dgraft_leader:missing
          unless on (job, instance, node, exported_node) node:dgraft_unhealthy:now{
          cause=~"nothing_committed|disk_hangs|state_not_stored|writes_wait_for_snapshot"})
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} is not healthy.
            `raftctl status` says why.

      # A store that its volume limits gets the label `limit`, which selects the remedy.
      - record: node:dgraft_store:live
        expr: >
          node:dgraft_info:live * on (job, instance, node, exported_node) group_left (limit)
          (label_replace(dgraft_store_limit_info{exported_limit="volume"}, "limit", "volume", "", "")
          or dgraft_store_limit_info{limit="volume",exported_limit=""})
          or on (job, instance, node, exported_node) node:dgraft_info:live

      - alert: DgraftStoreNearlyFull
        expr: >
          (dgraft_store_bytes > 0.85 * (dgraft_store_max_bytes > 0))
          * on (job, instance, node, exported_node) group_left (cluster, limit) node:dgraft_store:live
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the store of node {{ or $labels.exported_node $labels.node }} is nearly full.
            {{ if $labels.limit }}Enlarge the volumes{{ else }}Raise --store-mib{{ end }}, or delete keys.

      # This lasts while the largest value does not fit, even if all clients have given up.
      - alert: DgraftStoreFull
        expr: >
          group by (job, instance, node, exported_node) (dgraft_store_bytes + 2^20 > (dgraft_store_max_bytes > 0)
          and on (job, instance, node, exported_node) (
          increase(dgraft_store_refusals_total{exported_kind="full"}[5m]) > 0
          or increase(dgraft_store_refusals_total{kind="full",exported_kind=""}[5m]) > 0
          or (dgraft_store_bytes > 0.9 * dgraft_store_max_bytes and dgraft_is_leader == 1)))
          * on (job, instance, node, exported_node) group_left (cluster, limit) node:dgraft_store:live
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} refuses writes, because its
            store is full. {{ if $labels.limit }}Enlarge the volumes{{ else }}Raise --store-mib{{ end }}, or delete
            keys.

      - alert: DgraftMemberSilent
        expr: >
          (dgraft_peer_silent == 1)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} does not hear member
            {{ or $labels.exported_peer $labels.peer }}. Remedy: start it; if it runs, check its address and its
            network.

      # Clusters of one or two voters can never survive a failure.
      - alert: DgraftNoFailureSurvivable
        expr: >
          (dgraft_survivable_failures < 1 and dgraft_voters > 2 and dgraft_is_leader == 1)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: one more failure stops it. `raftctl status` names the members and their
            remedies.

      - alert: DgraftFrequentLeaderChanges
        expr: >
          (increase(dgraft_leader_changes_total[15m]) > 5)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} sees many new leaders. Check
            the network, disks and election timeout.

      - alert: DgraftFrequentRestarts
        expr: >
          (changes(dgraft_start_time_seconds[15m]) > 2)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} keeps restarting. Read its
            log.

      # These two compare with the past, so that the thresholds do not depend on the load.
      - alert: DgraftPeerLags
        expr: >
          label_replace(dgraft_peer_lag_entries > 0 unless dgraft_peer_silent == 1 unless
          (dgraft_peer_lag_entries <= ignoring (peer, exported_peer) group_left ()
          (dgraft_commit_index - dgraft_commit_index offset 1m)), "peer", "$1", "exported_peer", "(.+)")
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
          unless on (job, cluster, peer) label_replace(label_replace(node:dgraft_unhealthy:not_stored,
          "peer", "$1", "node", "(.*)"), "peer", "$1", "exported_node", "(.+)")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: member {{ $labels.peer }} is over a minute behind the leader. Check its disk
            and its link.

      - alert: DgraftApplyLags
        expr: >
          (dgraft_applied_index < dgraft_commit_index offset 1m)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
          unless on (job, instance, node, exported_node) node:dgraft_unhealthy:not_stored
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} applies commands over a
            minute late. Check the program's `apply`.

      - record: node:dgraft_proposals:rate5m
        expr: label_replace(rate(dgraft_proposals_total[5m]), "outcome", "$1", "exported_outcome", "(.+)")

      # Followers refuse the proposals of clients that are looking for the leader, so refusals count only on a leader.
      - alert: DgraftProposalsFail
        expr: >
          (sum without (outcome, exported_outcome) (node:dgraft_proposals:rate5m{outcome!~"committed|refused"} or
          (node:dgraft_proposals:rate5m{outcome="refused"}
          and on (job, instance, node, exported_node) dgraft_is_leader == 1))
          > 0.05 * sum without (outcome, exported_outcome) (node:dgraft_proposals:rate5m))
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
          unless on (job, instance, node, exported_node) node:dgraft_unhealthy:not_stored
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: over 5% of the proposals on node {{ or $labels.exported_node $labels.node }}
            fail. Check the leader's load.

      # Sessions of callers that have crashed are evicted, too, so a few evictions are no fault.
      - alert: DgraftCallersEvicted
        expr: >
          (rate(dgraft_caller_evictions_total[5m]) > 1)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} evicts more than one
            caller's session a second. Share one caller in each process, and close it.

      - alert: DgraftFramesRefused
        expr: >
          (rate(dgraft_refused_frames_total{reason!="REPEATED",exported_reason!="REPEATED"}[5m]) > 1)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} refuses frames:
            {{ or $labels.exported_reason $labels.reason }}. `raftctl status` names the sender.

      - alert: DgraftSlowSyncs
        expr: >
          (histogram_quantile(0.99, rate(dgraft_sync_duration_seconds_bucket[5m])) > 0.25)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: syncs on node {{ or $labels.exported_node $labels.node }} take over 250 ms.
            Check the disk and its other users.

      - alert: DgraftSlowCommits
        expr: >
          (histogram_quantile(0.99, rate(dgraft_commit_duration_seconds_bucket[5m])) > 1)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: commits on node {{ or $labels.exported_node $labels.node }} take over a
            second. Check the syncs and the round trips.

      # Followers commit without the leader's disk and program, but the leader's answers wait for both.
      - record: node:dgraft_applied_duration_seconds:mean5m
        expr: rate(dgraft_applied_duration_seconds_sum[5m]) / rate(dgraft_applied_duration_seconds_count[5m])

      - alert: DgraftSlowLeader
        expr: >
          (node:dgraft_applied_duration_seconds:mean5m > 0.05 and node:dgraft_applied_duration_seconds:mean5m >
          5 * rate(dgraft_commit_duration_seconds_sum[5m]) / rate(dgraft_commit_duration_seconds_count[5m]))
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: its leader, node {{ or $labels.exported_node $labels.node }}, answers long
            after the commit. `raftctl status --slow` says why.

      - alert: DgraftProgramBusy
        expr: >
          (sum by (job, instance, node, exported_node) (rate(dgraft_callback_seconds_total[5m])) > 0.8)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the program's callbacks take over 80% of the time on node
            {{ or $labels.exported_node $labels.node }}. `raftctl status --slow` says which.

      - alert: DgraftDiskFilling
        expr: >
          (dgraft_disk_free_bytes < 256 * 2^20 or predict_linear(dgraft_disk_free_bytes[1h], 4 * 3600) < 0)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
          unless on (job, instance, node, exported_node) node:dgraft_unhealthy:not_stored
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the disk of node {{ or $labels.exported_node $labels.node }} will soon be
            full. Remedy: free some space or inodes, but delete nothing in its directory.

      - alert: DgraftHistoryShort
        expr: >
          min by (job, cluster) ((dgraft_history_missing_seconds / (dgraft_history_wanted_seconds > 0))
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: no member has the log for nine tenths of the time that was asked for.
            Make a backup. `raftctl status` shows the gaps, and the nodes' logs say why.

      - alert: DgraftFault
        expr: >
          node:dgraft_fault:now{fault=~"state_differs|load_differs"}
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} has the fault
            {{ $labels.fault }}. `raftctl status` names the remedy.

      - alert: DgraftFault
        expr: >
          node:dgraft_fault:now{fault=~"poisoned|files_lost|disk_full"}
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} has the fault
            {{ $labels.fault }}. `raftctl status` names the remedy.

      - alert: DgraftLastingFault
        expr: >
          (node:dgraft_fault:now{fault!~"poisoned|files_lost|disk_full|state_differs|load_differs"}
          unless on (job, instance, node, exported_node) node:dgraft_unhealthy:now{cause="disk_hangs"})
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} has the fault
            {{ $labels.fault }}. `raftctl status` names the remedy.

      # Drop this rule if your `apply` returns unset bytes, such as the padding of a struct.
      - alert: DgraftResultsDiffer
        expr: >
          (dgraft_difference_last_index{exported_of="results"} > 0
          or dgraft_difference_last_index{of="results",exported_of=""} > 0)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: `apply` returns other results on node
            {{ or $labels.exported_node $labels.node }} than on another. See `raftctl status`.

      - alert: DgraftLogTimeAhead
        expr: >
          (dgraft_log_time_ahead_seconds > 60)
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: the log's time is ahead of the clock of node
            {{ or $labels.exported_node $labels.node }}. Remedy: correct the clocks; the log's time runs a little slower
            until they have caught up.

      # Damage that a start finds is counted before the first scrape, so the counter shows no increase.
      - alert: DgraftDamageFound
        expr: >
          (increase(dgraft_damage_found_total[1h]) > 0 or
          (dgraft_damage_found_total > 0
          and on (job, instance, node, exported_node) time() - dgraft_start_time_seconds < 3600))
          * on (job, instance, node, exported_node) group_left (cluster) node:dgraft_info:live
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster }}: node {{ or $labels.exported_node $labels.node }} found damaged data. Check
            its disk, even if the data was repaired.

      # The targets that are archivers. Each is remembered for as long as it is scraped.
      - record: instance:dgraft_archiver:known
        expr: >
          group by (job, instance) (dgraft_archive_age_seconds or last_over_time(instance:dgraft_archiver:known[1d]))
          and on (job, instance) up

      # Raise the threshold if `--every` is over half of it. Drop this rule if you keep no archive.
      - alert: DgraftArchiveBehind
        expr: >
          group by (job, instance) (dgraft_archive_age_seconds > 60 or dgraft_archive_healthy == 0)
          or (instance:dgraft_archiver:known unless on (job, instance) dgraft_archive_age_seconds)
          or absent(instance:dgraft_archiver:known)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.instance }}The archive of {{ . }} is not healthy, or its archiver gives no metrics.
            Its /health says why.{{ else }}No archiver is scraped. Run `raftctl archive` with --http.{{ end }}

      - alert: DgraftArchiveGap
        expr: >
          group by (job, instance) (increase(dgraft_archive_gaps_total[1h]) > 0
          or (dgraft_archive_gaps_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600))
        labels: {severity: warning}
        annotations:
          summary: >-
            The archive of {{ $labels.instance }} has a gap, whose points cannot be restored. `raftctl inspect` shows
            it, and the archiver's log says why.
