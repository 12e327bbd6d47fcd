/* A model of `ahead_to` and `keep_ahead` (struct dgraft_machine_ahead), and the loss of a log's end, for which they exist.
 *
 * A start may know that its whole log is committed. Otherwise it awaits the last commit of its file until it hears a
 * leader. A log loses entries only if all other members have them, so the cluster loses nothing, and the same entries
 * come back. The draws here have their own stream, which leaves all other seeds as they are. */
#include "sqlsim_replica.h"
#include "tools/sqlite/member/sql_transaction.h"
#include "tools/sqlite/state/sql_directory.h"
#include "tools/sqlite/state/sql_image.h"
#include "wire/posix/min_max.h"

#include <stdio.h>

static bool happens(unsigned percent)
{
    return sim_random_below(&world.ahead_random, 100) < percent;
}

/* Returns how many commits a file has had; 0 if there is none. */
static uint32_t counter_of(const struct sqlsim_member *member, const char *name)
{
    char path[SIM_DISK_PATH_BYTES];
    uint64_t size = 0;
    (void)snprintf(path, sizeof path, SQLSIM_STUB ".dgraft/%s", name);
    const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, path, &size);
    return bytes != NULL && size >= SQL_HEADER_BYTES ? sql_header_counter(bytes) : 0;
}

/* Notes which commit must not vanish with the log's end. The member will rebuild its file, as after damage. */
static void note_last_commit(struct sqlsim_member *member)
{
    const uint32_t counter = counter_of(member, SQL_DATA_NAME);
    const uint32_t old_counter = counter_of(member, SQL_OLD_DATA_NAME);
    member->process->must_keep = dgraft_max32(counter, old_counter);
    member->rebuilt_at = dgraft_max(member->rebuilt_at, member->stored);
}

static void check_kept(const struct sqlsim_member *member)
{
    const uint32_t counter = member->process->must_keep;
    member->process->must_keep = 0;
    if (counter == 0 || member->damaged) {
        return;
    }
    if (counter_of(member, SQL_LOST_DATA_NAME) != counter) {
        sqlsim_fail("the log has lost commit %u, and the file that has it is not kept", counter);
    }
    world.outcome->files_kept++;
}

bool sqlsim_ahead_has_lost(const struct sqlsim_member *member)
{
    return member->stored < member->lost_to || (member->replica != NULL && member->replica->gives_up);
}

static bool may_lose_after(const struct sqlsim_member *member, uint64_t keep)
{
    EACH_MEMBER (other) {
        if (other->stored < member->stored) {
            return false;
        }
    }
    return world.member_count > 1 && member->snapshot.index <= keep && keep < member->stored;
}

/* A start refuses a log that ends before the bookmark. */
static bool may_lose_awaited(const struct dgraft_replica *replica)
{
    return !world.healed && replica->awaited > replica->applied &&
           may_lose_after(replica->member, replica->awaited - 1);
}

/* As dgraft_applier_note_log_end. */
static bool give_up_state(struct dgraft_replica *replica, struct dgraft_why *why)
{
    sqlsim_trace("gives up its state, because the log lacks entry %llu", (unsigned long long)replica->awaited);
    replica->gives_up = true;
    const enum dgraft_status status = replica->keep_ahead(replica->keeper, why);
    replica->gives_up = false;
    if (status != DGRAFT_OK) {
        return false;
    }
    check_kept(replica->member);
    replica->awaited = 0;
    replica->lost = replica->member->must_rebuild = true;
    return true;
}

bool sqlsim_ahead_start(struct dgraft_replica *replica, const struct replica_private_options *extras,
                        struct dgraft_why *why)
{
    struct sqlsim_member *member = replica->member;
    replica->awaited = extras->ahead_to;
    replica->keep_ahead = extras->keep_ahead;
    replica->keeper = extras->keeper;
    replica->first_snapshot = member->snapshot.index;
    check_kept(member); /* an earlier start of this process may have failed below */
    if (world.doubts_logs && may_lose_awaited(replica) && happens(30)) {
        sqlsim_trace("its log loses entry %llu and all after it", (unsigned long long)replica->awaited);
        note_last_commit(member);
        sqlsim_log_truncate(member, replica->awaited - 1);
        if (happens(50)) { /* so the next start finds the log short when it searches it */
            world.outcome->short_at_search++;
            *why = (struct dgraft_why){.code = DGRAFT_STATUS_IO, .text = "cannot read the log"};
            return false;
        }
    }
    if (replica->awaited > member->stored) {
        world.outcome->short_at_open++;
        return give_up_state(replica, why);
    }
    if (!world.doubts_logs) {
        replica->awaited = 0;
    }

    world.outcome->awaited += replica->awaited != 0;
    return true;
}

/* The leader replaces the awaited entry. The file is given up before the log changes. */
static void replace_awaited(struct dgraft_replica *replica)
{
    struct sqlsim_member *member = replica->member;
    const uint64_t keep = replica->awaited - 1;
    struct dgraft_why why;

    world.outcome->truncations++;
    note_last_commit(member);
    if (replica->has_loaded) {
        member->process->must_keep = 0; /* the start has replaced the file by its snapshot */
    }
    if (!give_up_state(replica, &why)) {
        sqlsim_fail("a member stops, although its disk has not failed: %s", why.text);
    }

    /* Other threads have run meanwhile, and may have sent a snapshot or committed more. */
    if (may_lose_after(member, keep)) {
        sqlsim_log_truncate(member, keep);
    }
}

bool sqlsim_ahead_holds_back(struct dgraft_replica *replica)
{
    const struct sqlsim_member *member = replica->member;
    const unsigned leader = sqlsim_log_leader(member);
    if (replica->awaited == 0) {
        return false;
    }
    if (member->snapshot.index != replica->first_snapshot) {
        replica->awaited = 0; /* another member's snapshot cannot be compared with the entry */
        return false;
    }
    if (replica->applied < member->snapshot.index && !member->must_rebuild) {
        return false; /* a start loads its own snapshot at once */
    }
    if (leader == 0) {
        return true; /* nothing shows that the entry is committed */
    }
    if (leader != member->id && may_lose_awaited(replica) && happens(40)) {
        replace_awaited(replica);
    }

    replica->awaited = 0;
    return false;
}
