/* The metrics, as a scraper reads them: of clusters of drivers, and of a status that the test fills in. */
#include "node/metrics/metrics_text.h"
#include "tests/unit/node/driver/driver_rig.h"
#include "tests/unit/node/driver/lone_driver.h"

#include <dgraft/metrics.h>

#include <criterion/criterion.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

static char text[DGRAFT_METRICS_BYTES_MAX];
static struct rig_cluster cluster;
static struct metrics recorded;
static struct dgraft_driver_status status;
static struct metrics_source source = {.recorded = &recorded, .status = &status};

/* Returns a sample's value in `text`, or NAN. `labels` are those after `node`, each with its comma. */
static double find(dgraft_node_id node, const char *name, const char *labels)
{
    char start[200];
    const int length = snprintf(start, sizeof start, "\ndgraft_%s{node=\"%u\"%s} ", name, node, labels);
    const char *line = strstr(text, start);
    return line != NULL ? strtod(line + length, NULL) : (double)NAN;
}

static double scrape(const struct dgraft_driver *driver, const char *name, const char *labels)
{
    cr_assert_lt(dgraft_driver_metrics(driver, text, sizeof text), sizeof text);
    return find(driver->base.identity.node, name, labels);
}

static double of(dgraft_node_id node, const char *name, const char *labels)
{
    return scrape(cluster.nodes[node].driver, name, labels);
}

static double about(dgraft_node_id node, const char *name, dgraft_node_id peer)
{
    char label[20];
    (void)snprintf(label, sizeof label, ",peer=\"%u\"", peer);
    return of(node, name, label);
}

static double written(const char *name, const char *labels)
{
    cr_assert_lt(dgraft_metrics_write(&source, text, sizeof text), sizeof text);
    return find(status.identity.node, name, labels);
}

static void expect(int line, double value, double least, double most)
{
    cr_assert(value >= least && value <= most, "line %d: %.9f is not within %.9f and %.9f", line, value, least, most);
}

#define EXPECT(value, wanted)             expect(__LINE__, value, (double)(wanted), (double)(wanted))
#define EXPECT_WITHIN(value, least, most) expect(__LINE__, value, least, most)

/* Each reading is 2 ms after the one before. */
static dgraft_time_ns stepping_clock(void *context)
{
    return *(dgraft_time_ns *)context += 2 * MS;
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

static dgraft_node_id start_three(void)
{
    rig_open(&cluster, 3, 0, 4, 1000);
    rig_start_all(&cluster);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    return rig_lead(&cluster);
}

static void commit_at(dgraft_index index, dgraft_time_ns now_ns)
{
    const struct dgraft_action_notice notice = {.kind = DGRAFT_NOTICE_COMMIT, .after = index};
    dgraft_metrics_take_notice(&recorded, NULL, &notice, now_ns);
}

Test(metrics, buckets_are_cumulative_and_include_their_bound)
{
    dgraft_histogram_add(&recorded.sync, MS, 2);
    dgraft_histogram_add(&recorded.sync, MS + 1, 1);
    dgraft_histogram_add(&recorded.sync, 60000 * MS, 1);
    EXPECT(written("sync_duration_seconds_bucket", ",le=\"0.0005\""), 0);
    EXPECT(written("sync_duration_seconds_bucket", ",le=\"0.001\""), 2);
    EXPECT(written("sync_duration_seconds_bucket", ",le=\"0.0025\""), 3);
    EXPECT(written("sync_duration_seconds_bucket", ",le=\"10\""), 3);
    EXPECT(written("sync_duration_seconds_bucket", ",le=\"+Inf\""), 4);
    EXPECT(written("sync_duration_seconds_count", ""), 4);
    EXPECT_WITHIN(written("sync_duration_seconds_sum", ""), 60.003, 60.003000002);
}

Test(metrics, each_entry_is_timed_until_its_own_commit)
{
    dgraft_metrics_note_append(&recorded, &(struct append_mark){1, 10, 0});
    dgraft_metrics_note_append(&recorded, &(struct append_mark){11, 12, 3 * MS});
    commit_at(4, 4 * MS);
    commit_at(11, 5 * MS);
    EXPECT(written("commit_duration_seconds_count", ""), 11);
    EXPECT(written("commit_duration_seconds_sum", ""), 0.048); /* 4 * 4 + 6 * 5 + 2 ms */
    dgraft_metrics_take_notice(&recorded, NULL, &(struct dgraft_action_notice){.kind = DGRAFT_NOTICE_ROLE}, 0);
    commit_at(12, 900 * MS); /* another leader's entry */
    EXPECT(written("commit_duration_seconds_count", ""), 11);
}

Test(metrics, commits_are_timed_with_more_batches_in_flight_than_marks)
{
    for (dgraft_index index = 1; index <= 21000; index++) { /* each waits 100 ms, with 1,000 in flight */
        dgraft_metrics_note_append(&recorded, &(struct append_mark){index, index, index * MS / 10});
        commit_at(index > 1000 ? index - 1000 : 0, index * MS / 10);
    }
    EXPECT(written("commit_duration_seconds_count", ""), 20000);
    EXPECT_WITHIN(written("commit_duration_seconds_sum", "") / 20000, 0.1, 0.107);
}

Test(metrics, entries_that_are_applied_late_do_not_make_their_commits_seem_slower)
{
    for (dgraft_index index = 1; index <= 21000; index++) { /* each is committed after 1 ms, and applied after 100 */
        dgraft_metrics_note_append(&recorded, &(struct append_mark){index, index, index * MS / 10});
        commit_at(index > 10 ? index - 10 : 0, index * MS / 10);
        dgraft_metrics_note_applied(&recorded, index > 1000 ? index - 1000 : 0, index * MS / 10);
    }
    EXPECT(written("applied_duration_seconds_count", ""), 20000);
    EXPECT_WITHIN(written("applied_duration_seconds_sum", "") / 20000, 0.1, 0.107);
    EXPECT_WITHIN(written("commit_duration_seconds_sum", "") / 20990, 0.00099, 0.00107);
}

Test(metrics, a_name_stays_one_valid_label)
{
    strcpy(status.identity.cluster_name, "a\"} 1\n\\ \xc3\xa4\xf0\x9f\x98\x80|\xff|\xed\xa0\x80|\r|\xe2\x82");
    EXPECT(written("term", ""), 0);
    cr_assert_not_null(strstr(text, ",cluster=\"a\\\"} 1\\n\\\\ \u00e4\U0001f600|\ufffd|\ufffd\ufffd\ufffd|\ufffd|"
                                    "\ufffd\ufffd\"} 1\n"));
}

Test(metrics, the_largest_cluster_fits_and_a_short_buffer_is_truncated)
{
    char small[100];
    status.identity.node = DGRAFT_NODE_ID_MAX;
    status.core.role = DGRAFT_ROLE_LEADER;
    status.core.peer_count = status.members.count = DGRAFT_MEMBERS_MAX;
    source.usage = (struct dgraft_storage_usage){true, UINT64_MAX, UINT64_MAX, 1};
    source.now_ns = source.wall_ns = status.core.last.index = UINT64_MAX;
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        status.core.peers[i].id = status.members.items[i].id = 10 + i;
        status.heard_at_ns[i] = 1;
        dgraft_histogram_add(&recorded.round_trips[10 + i], 1, UINT64_MAX);
    }
    const size_t length = dgraft_metrics_write(&source, text, sizeof text);
    cr_assert(length == strlen(text) && length < sizeof text - 8192, "%zu bytes", length);
    cr_assert(dgraft_metrics_write(&source, NULL, 0) == length);
    cr_assert(dgraft_metrics_write(&source, small, sizeof small) == length);
    cr_assert(strlen(small) == sizeof small - 1 && memcmp(small, text, sizeof small - 1) == 0);
}

Test(metrics, each_fault_has_its_own_sample)
{
    const struct {
        bool *flag;
        const char *label;
    } faults[] = {{&status.poisoned, ",fault=\"poisoned\""},
                  {&status.files_lost, ",fault=\"files_lost\""},
                  {&status.lacks_room, ",fault=\"disk_full\""},
                  {&status.core.disk_alarm, ",fault=\"disk_slow\""},
                  {&status.core.repairing, ",fault=\"damaged\""},
                  {&status.core.recovering, ",fault=\"recovering\""},
                  {&status.snapshot_failed, ",fault=\"snapshot_failed\""}};
    const size_t count = sizeof faults / sizeof *faults;
    for (size_t i = 0; i < count * count; i++) {
        *faults[i / count].flag = true;
        EXPECT(written("fault", faults[i % count].label), i / count == i % count);
        *faults[i / count].flag = false;
    }
    status.refused[DGRAFT_REFUSAL_KEY] = 7;
    EXPECT(written("refused_frames_total", ",reason=\"KEY\""), 7);
}

Test(metrics, a_lack_of_descriptors_is_no_full_disk)
{
    status.poisoned = status.lacks_room = status.waits_for_room = true;
    status.poisoned_why.code = DGRAFT_STATUS_IO;
    EXPECT(written("fault", ",fault=\"disk_full\""), 0);
    status.poisoned_why.code = DGRAFT_STATUS_FULL;
    EXPECT(written("fault", ",fault=\"disk_full\""), 1);
}

Test(metrics, both_majorities_of_a_joint_membership_must_survive)
{
    status.identity.node = 1;
    status.core.membership.voters = 0x1f; /* 1 to 5 */
    status.core.membership.learners = dgraft_node_set_of(9);
    EXPECT(written("survivable_failures", ""), 2);
    status.core.peer_count = 1;
    status.core.peers[0] = (struct dgraft_peer_status){.id = 4, .foreign_store = 7};
    EXPECT(written("survivable_failures", ""), 1);
    status.core.membership.outgoing = 0x7; /* 1 to 3 */
    status.silent = dgraft_node_set_of(2) | dgraft_node_set_of(9);
    status.core.peer_count = 0;
    EXPECT(written("survivable_failures", ""), 0);
    status.unfit = dgraft_node_set_of(3);
    EXPECT(written("survivable_failures", ""), -1);
}

Test(metrics, follow_a_member_that_falls_silent_and_returns)
{
    const dgraft_node_id leader = start_three();
    const dgraft_node_id away = leader % 3 + 1;
    EXPECT(of(leader, "proposals_total", ",outcome=\"committed\""), 5);
    EXPECT(of(leader, "commit_duration_seconds_count", ""), 6); /* with the leader's first entry */
    EXPECT(of(away, "commit_duration_seconds_count", ""), 0);
    EXPECT(of(away, "applied_index", ""), rig_status(&cluster, leader).core.commit);
    EXPECT(of(away, "leader", ""), leader);
    EXPECT(of(leader, "survivable_failures", ""), 1);
    cr_assert(isnan(about(away, "peer_lag_entries", leader)) && isnan(of(away, "disk_used_bytes", "")));

    cluster.cut = dgraft_node_set_of(away);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 7000);
    EXPECT(about(leader, "peer_lag_entries", away), 3);
    EXPECT(about(leader, "peer_silent", away), 1);
    EXPECT_WITHIN(about(leader, "peer_last_contact_seconds", away), 7, 7.2);
    EXPECT(of(leader, "survivable_failures", ""), 0);
    EXPECT(of(leader, "healthy", ""), 1);
    EXPECT(of(away, "healthy", ""), 0);

    cluster.cut = 0;
    rig_run(&cluster, 2000);
    EXPECT(about(leader, "peer_lag_entries", away), 0);
    EXPECT(of(leader, "survivable_failures", ""), 1);
    EXPECT(of(away, "leader_changes_total", ""), 1); /* it lost its leader, and found the same one */
    const double trips = about(leader, "peer_round_trip_seconds_count", away);
    EXPECT_WITHIN(trips, 10, 100);
    EXPECT_WITHIN(about(leader, "peer_round_trip_seconds_sum", away), 0.001 * trips, 0.002 * trips);
    rig_close(&cluster);
}

Test(metrics, count_a_new_leader_and_the_proposals_that_fail)
{
    const dgraft_node_id old = start_three();
    const dgraft_node_id other = old % 3 + 1;
    struct iovec pieces[] = {{text, 8}, {text, 32u << 20}};
    struct dgraft_proposal lost = {.pieces = pieces, .piece_count = 1, .answered = ignore_answer};
    struct dgraft_proposal misdirected = lost;
    struct dgraft_proposal large = {.pieces = pieces, .piece_count = 2, .answered = ignore_answer};
    cluster.cut = dgraft_node_set_of(old);
    cr_assert(dgraft_driver_propose(cluster.nodes[old].driver, &lost) == DGRAFT_OK &&
              dgraft_driver_propose(cluster.nodes[other].driver, &misdirected) == DGRAFT_OK &&
              dgraft_driver_propose(cluster.nodes[other].driver, &large) == DGRAFT_STATUS_TOO_LARGE);
    rig_run(&cluster, 2000);
    EXPECT(of(old, "proposals_total", ",outcome=\"unknown\""), 1);
    EXPECT(of(other, "proposals_total", ",outcome=\"refused\""), 2);
    EXPECT(of(other, "leader_changes_total", ""), 2);
    EXPECT(of(other, "term", ""), rig_status(&cluster, other).core.term);
    rig_close(&cluster);
}

Test(metrics, count_a_forwarded_proposal_once_where_it_was_made)
{
    rig_open(&cluster, 3, 0, 4, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.forward = true;
    }
    rig_start_all(&cluster);
    const dgraft_node_id leader = rig_lead(&cluster);
    const dgraft_node_id follower = leader % 3 + 1;
    struct iovec piece = {text, 8};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = ignore_answer};
    cr_assert_eq(dgraft_driver_propose(cluster.nodes[follower].driver, &proposal), DGRAFT_OK);
    rig_run(&cluster, 1000);
    EXPECT(of(follower, "proposals_total", ",outcome=\"committed\""), 1);
    EXPECT(of(leader, "proposals_total", ",outcome=\"committed\""), 0);
    rig_close(&cluster);
}

Test(metrics, count_damage_and_failed_snapshots)
{
    struct dgraft_why why;
    uint64_t size = 0;
    const dgraft_node_id id = start_three() % 3 + 1;
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 30);
    rig_kill(&cluster, id, NULL, NULL);
    memory_fs_bytes(cluster.nodes[id].disk, "node/log-0000000000000003", &size)[5000] ^= 1;
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK);
    cr_assert(rig_settled(&cluster, 5000));
    EXPECT(of(id, "damage_found_total", ",source=\"open\""), 1);
    cluster.nodes[id].machine.refuses = true;
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[id].driver), DGRAFT_OK);
    rig_run(&cluster, 10);
    EXPECT(of(id, "snapshot_failures_total", ""), 1);
    rig_close(&cluster);
}

Test(metrics, time_syncs_and_apply_and_measure_the_directory)
{
    struct lone_driver lone;
    struct call call;
    char path[80];
    dgraft_time_ns clock_ns = 0;
    lone_prepare(&lone, "a:1", "1=a:1");
    lone.options.clock = stepping_clock;
    lone.options.clock_context = &clock_ns;
    lone.wall_ns = 1000000 * MS;
    lone_start(&lone);
    lone_run(&lone, 1000);
    call_init(&call, 0);
    cr_assert_eq(dgraft_driver_propose(lone.driver, &call.proposal), DGRAFT_OK);
    lone_run(&lone, 10);
    EXPECT(scrape(lone.driver, "apply_duration_seconds_sum", ""), 0.002);
    EXPECT(find(1, "callback_seconds_total", ",callback=\"apply\""), 0.002);
    EXPECT(find(1, "applied_duration_seconds_count", ""), find(1, "commit_duration_seconds_count", ""));
    EXPECT_WITHIN(find(1, "sync_duration_seconds_sum", "") / find(1, "sync_duration_seconds_count", ""), 0.0019,
                  0.0021);
    EXPECT_WITHIN(find(1, "start_time_seconds", ""), 1000, 1000.001);
    EXPECT_WITHIN(find(1, "disk_free_bytes", ""), 1, 1e19);
    cr_assert(isnan(find(1, "snapshot_age_seconds", "")));

    /* The age is the file's, so that it outlasts a restart. */
    const double used = find(1, "disk_used_bytes", "");
    (void)snprintf(path, sizeof path, "%s/snapshot-0000000000000002-0000000000000001", lone.directory);
    FILE *file = fopen(path, "w");
    cr_assert(file != NULL && fwrite(text, 1, 8192, file) == 8192 && fclose(file) == 0);
    cr_assert_eq(utimensat(AT_FDCWD, path, (struct timespec[]){{.tv_sec = 400}, {.tv_sec = 400}}, 0), 0);
    EXPECT_WITHIN(scrape(lone.driver, "snapshot_age_seconds", ""), 601, 601.1);
    EXPECT_WITHIN(find(1, "disk_used_bytes", "") - used, 512, 131072);
    lone_close(&lone);
}
