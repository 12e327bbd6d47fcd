/* I-VERSION and I-TIME: checks the version of the cluster's commands, and the log's time (sim_check.h). */
#include "sim_check.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/session_entry.h>

/* Limits of the log time's speed, in percent: it may go at 63/64 of a clock that drifts by up to 2 %. */
#define SPEED_LEAST 96u
#define SPEED_MOST  101u

/* A simulated clock drifts in steps. */
#define STEP_NS NS_PER_MS

void sim_check_program(struct sim_check *check, dgraft_node_id node, uint32_t version)
{
    check->versions.started[node] = dgraft_max32(check->versions.started[node], version);
}

void sim_check_reported(struct sim_check *check, dgraft_node_id node, uint32_t version)
{
    check->versions.reported[node] = dgraft_max32(check->versions.reported[node], version);
}

static bool is_known(const struct sim_versions *versions, struct dgraft_position position)
{
    for (uint32_t i = 0; i < versions->count; i++) {
        const struct dgraft_position known = versions->upgrades[i].position;
        if (known.index == position.index && known.term == position.term) {
            return true;
        }
    }
    return false;
}

bool sim_check_upgrade(struct sim_check *check, const struct dgraft_record *record)
{
    struct sim_versions *versions = &check->versions;
    const struct dgraft_position position = {record->entry.index, record->entry.term};
    struct dgraft_session_entry entry;
    if (dgraft_session_entry_decode(record->payload, record->entry.payload_bytes, &entry) != DGRAFT_ACCEPT ||
        entry.act != DGRAFT_SESSION_UPGRADE || is_known(versions, position)) {
        return true;
    }
    if (versions->count == SIM_UPGRADES_MAX) {
        return sim_check_fail(check, "upgrades run away: %u", versions->count);
    }

    versions->upgrades[versions->count++] = (struct sim_upgrade){.position = position, .version = entry.version};
    check->counts->of[SIM_COUNT_ACT_UPGRADE]++;
    const struct sim_membership *members = sim_members_at(check, position);
    const dgraft_node_id leader = check->terms[position.term].leader;
    for (dgraft_node_id id = 1; members != NULL && id <= check->node_count; id++) {
        const uint32_t version = id == leader ? versions->started[id] : versions->reported[id];
        if (dgraft_node_set_has(dgraft_membership_all(&members->membership), id) && version < entry.version) {
            return sim_check_fail(check, "I-VERSION: entry %llu raises the version to %u; node %u has reported only %u",
                                  (unsigned long long)position.index, entry.version, id, version);
        }
    }
    return true;
}

uint32_t sim_version_at(const struct sim_check *check, dgraft_index index)
{
    uint32_t version = 1;
    for (uint32_t i = 0; i < check->versions.count; i++) {
        const struct sim_upgrade *upgrade = &check->versions.upgrades[i];
        const dgraft_index at = upgrade->position.index;
        if (at <= index && at <= check->committed_last && check->committed[at].term == upgrade->position.term) {
            version = dgraft_max32(version, upgrade->version);
        }
    }
    return version;
}

bool sim_check_version(struct sim_check *check, dgraft_node_id node, dgraft_index index, uint32_t told, uint32_t own)
{
    const uint32_t version = sim_version_at(check, index);
    if (told != version) {
        return sim_check_fail(check, "I-VERSION: node %u has version %u at entry %llu, the log says %u", node, told,
                              (unsigned long long)index, version);
    }
    return version <= own || sim_check_fail(check, "I-VERSION: node %u understands version %u, and is given version %u",
                                            node, own, version);
}

void sim_check_voters_versions(struct sim_check *check)
{
    struct sim_versions *versions = &check->versions;
    if (versions->count == 0 || versions->voters_checked_at == check->committed_last) {
        return;
    }

    versions->voters_checked_at = check->committed_last;
    const struct sim_membership *members = sim_members_committed(check);
    const uint32_t version = members != NULL ? sim_version_at(check, members->position.index) : 1;
    for (dgraft_node_id id = 1; version > 1 && id <= check->node_count; id++) {
        if (dgraft_node_set_has(members->membership.voters, id) && versions->started[id] < version) {
            sim_check_fail(check, "I-VERSION: node %u is a voter by entry %llu, and has never understood version %u",
                           id, (unsigned long long)members->position.index, version);
        }
    }
}

/* Checks a command against all earlier ones of its term. Each of those was stamped before it was first applied, and this
 * one after it was proposed, so the log's time must have advanced by nearly the time in between. */
static void check_speed(struct sim_check *check, dgraft_index index, uint64_t proposed_ns, uint64_t now_ns)
{
    const struct sim_committed *committed = &check->committed[index];
    struct sim_term *term = &check->terms[committed->term];
    const uint64_t least_ns = term->stamp_ns + (proposed_ns - term->stamped_by_ns) / 100 * SPEED_LEAST;
    if (term->stamped_by_ns != 0 && proposed_ns > term->stamped_by_ns && committed->log_time_ns + STEP_NS < least_ns) {
        sim_check_fail(check, "I-TIME: the log's time at entry %llu has fallen behind by %llu us under one leader",
                       (unsigned long long)index, (unsigned long long)((least_ns - committed->log_time_ns) / 1000));
    }
    if (term->stamped_by_ns == 0 ||
        committed->log_time_ns > term->stamp_ns + (now_ns - term->stamped_by_ns) / 100 * SPEED_LEAST) {
        term->stamp_ns = committed->log_time_ns;
        term->stamped_by_ns = now_ns;
    }
}

void sim_check_log_time(struct sim_check *check, dgraft_node_id node, dgraft_index index, const struct sim_times *times)
{
    struct sim_committed *committed = &check->committed[index];
    const unsigned long long i = index;
    if (committed->log_time_ns != 0) {
        if (committed->log_time_ns != times->log_ns) {
            sim_check_fail(check, "I-TIME: node %u applies entry %llu with another time than others", node, i);
        }
        return;
    }

    committed->log_time_ns = times->log_ns;
    if (times->log_ns < check->log_time_ns) {
        sim_check_fail(check, "I-TIME: the log's time falls at entry %llu", i);
    } else if (times->log_ns > times->wall_offset_most_ns + times->now_ns / 100 * SPEED_MOST + STEP_NS) {
        sim_check_fail(check, "I-TIME: the time of entry %llu is ahead of every clock", i);
    }

    check->log_time_ns = times->log_ns;
    check_speed(check, index, times->proposed_ns, times->now_ns);
}
