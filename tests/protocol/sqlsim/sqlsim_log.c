/* Elects leaders, commits commands and copies them to the members (sqlsim_log.h). */
#include "sqlsim_replica.h"
#include "tools/sqlite/state/sql_command.h"
#include "wire/posix/min_max.h"

#include <utlist.h>

#define ENTRIES_MAX 200000u

static struct sqlsim_entry entries[ENTRIES_MAX];
static uint64_t last;
static struct sqlsim_call *sent;
static struct sqlsim_member *leader;
static uint64_t election_ns;                         /* when the next one can end; 0: none has begun */
static uint64_t link_free_ns[SQLSIM_MEMBERS_MAX];    /* when a member's earlier commands have left it */
static uint64_t next_receipt_ns[SQLSIM_MEMBERS_MAX]; /* when it can get more entries */

uint64_t sqlsim_log_last(void)
{
    return last;
}

struct sqlsim_entry *sqlsim_log_entry(uint64_t index)
{
    return &entries[index];
}

void sqlsim_log_wake(void)
{
    sqlsim_wake(entries);
}

static bool is_connected(const struct sqlsim_member *member)
{
    return member->replica != NULL && !member->cut;
}

unsigned sqlsim_log_leader(const struct sqlsim_member *member)
{
    return leader != NULL && is_connected(member) ? leader->id : 0;
}

uint64_t sqlsim_log_progress(const struct sqlsim_member *member)
{
    const bool sends = sqlsim_log_leader(member) != 0 && world.now_ns < link_free_ns[member->id - 1];
    return 1 + member->stored + (sends ? world.now_ns : 0);
}

/* A log allocates its next segment in advance. Returns whether it has one. */
static bool keep_spare(struct sqlsim_member *member)
{
    while (member->segments_end - member->log_end < SQLSIM_SEGMENT_BYTES) {
        if (sqlsim_free_bytes(member) < SQLSIM_SEGMENT_BYTES) {
            return false;
        }
        member->segments_end += SQLSIM_SEGMENT_BYTES;
    }
    return true;
}

static bool has_room(struct sqlsim_member *member, size_t size)
{
    return keep_spare(member) || member->segments_end - member->log_end >= size + world.entry_bytes;
}

static void store_next(struct sqlsim_member *member)
{
    member->log_end += entries[++member->stored].size + world.entry_bytes;
    (void)keep_spare(member);
    sqlsim_wake(member);
}

void sqlsim_log_compact(struct sqlsim_member *member, struct sqlsim_snapshot snapshot)
{
    for (uint64_t index = member->snapshot.index + 1; index <= snapshot.index && index <= member->stored; index++) {
        member->log_begin += entries[index].size + world.entry_bytes;
    }
    member->stored = dgraft_max(member->stored, snapshot.index);
    member->snapshot = snapshot;
    sqlsim_wake(member);
}

void sqlsim_log_truncate(struct sqlsim_member *member, uint64_t keep)
{
    member->lost_to = dgraft_max(member->lost_to, member->stored);
    while (member->stored > keep) {
        member->log_end -= entries[member->stored--].size + world.entry_bytes;
    }
    sqlsim_log_wake();
}

static bool is_majority(unsigned count)
{
    return 2 * count > world.member_count;
}

bool sqlsim_log_lacks_room(struct sqlsim_member *member)
{
    return !keep_spare(member);
}

bool sqlsim_log_majority_lacks_room(void)
{
    unsigned with_room = 0;
    unsigned ending = 0;
    unsigned storing = 0;
    EACH_MEMBER (member) {
        const bool ends = is_connected(member) && !keep_spare(member);
        const bool is_short = sqlsim_replica_is_stalled(member) || sqlsim_free_bytes(member) < SQLSIM_SEGMENT_BYTES;
        with_room += !is_connected(member) || (!ends && !is_short);
        ending += ends;
        storing += is_connected(member) && !ends;
    }
    return !is_majority(with_room) || (ending > 0 && !is_majority(storing));
}

/* A member that cannot apply stores nothing while a majority commits without it. */
static bool takes_entries(const struct sqlsim_member *member)
{
    unsigned others = 0;
    EACH_MEMBER (other) {
        others += is_connected(other) && !sqlsim_replica_is_stalled(other) && has_room(other, 1u << 20);
    }
    return is_connected(member) && !(sqlsim_replica_is_stalled(member) && is_majority(others));
}

/* Only a bare majority stores the entry at once. */
static bool commit_entry(const uint8_t *bytes, size_t size)
{
    struct sqlsim_member *voters[SQLSIM_MEMBERS_MAX];
    unsigned count = 0;
    const uint64_t first = draw(0, world.member_count - 1);

    for (unsigned i = 0; i < world.member_count && !is_majority(count); i++) {
        struct sqlsim_member *member = &world.members[(first + i) % world.member_count];
        if (takes_entries(member) && member->stored == last && has_room(member, size)) {
            voters[count++] = member;
        }
    }

    if (!is_majority(count)) {
        return false;
    }
    if (++last == ENTRIES_MAX) {
        sqlsim_fail("the members submit commands without end");
    }

    entries[last] = (struct sqlsim_entry){.bytes = bytes, .size = size, .time_ns = world.now_ns};
    while (count > 0) {
        store_next(voters[--count]);
    }
    return true;
}

/* Returns a connected member that has all entries, or NULL. A connected majority always includes one. */
static struct sqlsim_member *find_source(void)
{
    struct sqlsim_member *source = NULL;
    unsigned connected = 0;
    EACH_MEMBER (member) {
        connected += is_connected(member);
        if (is_connected(member) && member->stored == last && (source == NULL || chance(50))) {
            source = member;
        }
    }
    return is_majority(connected) ? source : NULL;
}

/* A new leader answers nothing before it has committed an entry of its own. */
static void elect_leader(struct sqlsim_member *source)
{
    if (leader != NULL && (source == NULL || !is_connected(leader))) {
        sqlsim_trace("member %u leads no more", leader->id);
        leader = NULL;
    }
    if (leader != NULL || source == NULL) {
        election_ns = 0;
    } else if (election_ns == 0) {
        election_ns = world.now_ns + draw(0, 600 * NS_PER_MS);
    } else if (world.now_ns >= election_ns && commit_entry(NULL, 0)) {
        leader = source;
        sqlsim_trace("member %u leads from entry %llu", leader->id, (unsigned long long)last);
    }
}

/* A log keeps at least an eighth of a segment before its snapshot. The model sends snapshots sooner, to try them often, but
 * not to a member that has no room for one. */
static bool needs_snapshot(struct sqlsim_member *member, const struct sqlsim_member *source)
{
    uint64_t missed_bytes = 0;
    for (uint64_t index = member->stored + 1; index <= source->snapshot.index; index++) {
        missed_bytes += entries[index].size + SQLSIM_ENTRY_BYTES;
    }
    return member->stored + world.save_every / 4 < source->snapshot.index &&
           (missed_bytes > SQLSIM_SEGMENT_BYTES / 8 || sqlsim_free_bytes(member) >= source->snapshot.size);
}

static void copy_entries(struct sqlsim_member *member, const struct sqlsim_member *source)
{
    uint64_t *next_ns = &next_receipt_ns[member->id - 1];
    if (member->stored == last || world.now_ns < *next_ns || !takes_entries(member)) {
        return;
    }

    *next_ns = world.now_ns + draw(0, world.delay_ns);
    if (needs_snapshot(member, source)) {
        if (sqlsim_free_bytes(member) >= source->snapshot.size) {
            sqlsim_trace("member %u gets the snapshot at %llu", member->id, (unsigned long long)source->snapshot.index);
            sqlsim_log_compact(member, source->snapshot);
        }
        return;
    }

    for (uint64_t left = draw(1, 100); left > 0 && member->stored < last; left--) {
        if (has_room(member, entries[member->stored + 1].size)) {
            store_next(member);
        }
    }
}

static void remove_sent(struct sqlsim_call *call)
{
    LL_DELETE2(sent, call, next_sent);
}

void sqlsim_log_send(struct sqlsim_call *call)
{
    const struct sqlsim_call *found = sent;
    while (found != NULL && found != call) {
        found = found->next_sent;
    }

    if (found == NULL && !call->has_index) {
        LL_APPEND2(sent, call, next_sent);
    }
    if (found == NULL && call->arrives_ns != 0) {
        call->arrives_ns = world.now_ns;
    }

    call->abandoned = false;
    sqlsim_log_wake();
}

void sqlsim_log_abandon(struct sqlsim_call *call)
{
    call->abandoned = true;
    if (call->has_index) {
        return;
    }
    if (call->bytes == NULL || call->arrives_ns == 0 || chance(20)) {
        remove_sent(call);
    } else if (chance(70)) {
        call->lurks = chance(70);
        call->arrives_ns = world.now_ns + draw(0, (call->lurks ? 60 : 2) * NS_PER_S);
    }
}

static bool lets_lurker_pass(const struct sqlsim_call *call)
{
    for (struct sqlsim_call *other = sent; other != call && call->size >= SQL_COMMAND_HEAD_BYTES;
         other = other->next_sent) {
        if (other->lurks) {
            other->lurks = false;
            other->arrives_ns = world.now_ns;
            return true;
        }
    }
    return false;
}

/* Returns whether the call has got its index. A member without room lets commands wait. */
static bool advance_call(struct sqlsim_call *call)
{
    struct sqlsim_member *member = call->member;
    uint64_t *free_ns = &link_free_ns[member->id - 1];
    if (call->arrives_ns == 0 && sqlsim_log_leader(member) != 0 &&
        (call->bytes == NULL || (has_room(member, call->size) && !sqlsim_replica_is_stalled(member)))) {
        *free_ns = dgraft_max(*free_ns, world.now_ns) + call->size * member->byte_ns;
        call->arrives_ns = (call->bytes != NULL ? *free_ns : world.now_ns) + draw(1, world.delay_ns);
    }
    if (call->arrives_ns == 0 || world.now_ns < call->arrives_ns || leader == NULL ||
        (!call->abandoned && !is_connected(member)) || lets_lurker_pass(call) ||
        (call->bytes != NULL && !commit_entry(call->bytes, call->size))) {
        return false;
    }

    call->has_index = true;
    call->index = last;
    world.outcome->late_commands += call->abandoned;
    if (call->size >= SQL_COMMAND_HEAD_BYTES && (call->abandoned || world.now_ns > call->made_ns + NS_PER_S)) {
        world.stray_ns = world.now_ns;
    }

    sqlsim_wake(member);
    return true;
}

/* Whatever waits for room or for a leader is looked at again soon. */
void *sqlsim_log_run(void *unused)
{
    for (;;) {
        struct sqlsim_member *source = find_source();
        uint64_t wake_ns = world.now_ns + 20 * NS_PER_MS;
        elect_leader(source);
        for (struct sqlsim_call *call = sent; call != NULL; call = call->next_sent) {
            if (advance_call(call)) {
                remove_sent(call);
            } else if (call->arrives_ns > world.now_ns && call->arrives_ns < wake_ns) {
                wake_ns = call->arrives_ns;
            }
        }
        source = find_source();
        EACH_MEMBER (member) {
            if (source != NULL) {
                copy_entries(member, source);
            }
            const uint64_t next_ns = next_receipt_ns[member->id - 1];
            if (member->stored < last && next_ns > world.now_ns && next_ns < wake_ns) {
                wake_ns = next_ns;
            }
        }
        sqlsim_wait(entries, wake_ns, "commands");
    }
    return unused;
}
