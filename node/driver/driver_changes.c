/* Changes of the members: computes the membership that the core should reach from a user's request, frames the
 * memberships that the core appends, with their addresses, and answers each change once. */
#include "change_check.h"
#include "driver_acquaint.h"
#include "driver_corrections.h"
#include "driver_parts.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

/* How many changes may wait for their answers. */
#define CHANGES_MAX 1024u

static void answer(struct dgraft_driver *driver, const struct dgraft_change *change,
                   const struct dgraft_change_answer *said)
{
    dgraft_driver_door_lock(driver)->changes_unanswered--;
    dgraft_driver_door_unlock(driver);
    dgraft_driver_call_changed(driver, change, said);
}

static void refuse(struct dgraft_driver *driver, struct dgraft_change *change, enum dgraft_outcome reason,
                   const char *why)
{
    struct dgraft_change_answer said = {.fate = DGRAFT_PROPOSAL_REFUSED,
                                        .reason = reason,
                                        .leader = driver->leads ? driver->identity.node : 0,
                                        .why = why};
    answer(driver, change, &said);
}

enum dgraft_status dgraft_driver_change(struct dgraft_driver *driver, struct dgraft_change *change)
{
    if (change->answered == NULL || change->kind < DGRAFT_CHANGE_ADD_LEARNER || change->kind > DGRAFT_CHANGE_MOVE) {
        return DGRAFT_STATUS_MISUSE;
    }
    struct driver_door *door = dgraft_driver_door_lock(driver);
    const enum dgraft_status status = door->closed                              ? DGRAFT_STATUS_CLOSED
                                      : door->changes_unanswered >= CHANGES_MAX ? DGRAFT_STATUS_BUSY
                                                                                : DGRAFT_OK;
    if (status == DGRAFT_OK) {
        change->next = NULL;
        change->stepped_at_ns = 0;
        door->changes_unanswered++;
        struct dgraft_change **last = &door->changes;
        while (*last != NULL) {
            last = &(*last)->next;
        }
        *last = change;
    }
    dgraft_driver_door_unlock(driver);
    return status;
}

/* Returns the changes that were requested since the last turn. */
static struct dgraft_change *take_in(struct dgraft_driver *driver)
{
    if (!dgraft_driver_door_has(driver, WAITING_CHANGES)) {
        return NULL;
    }
    struct driver_door *door = dgraft_driver_door_lock(driver);
    struct dgraft_change *came = door->changes;
    door->changes = NULL;
    dgraft_driver_door_unlock(driver);
    return came;
}

static bool has_long_address(const struct dgraft_members *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        if (strlen(members->items[i].address) >= DGRAFT_ADDRESS_SHORT_BYTES) {
            return true;
        }
    }
    return false;
}

/* Returns whether every member can read an address. If the log already has a long one, this is not checked again:
 * otherwise a member that is down would prevent its own move. */
static bool address_understood(const struct dgraft_driver *driver, const char *address, char *why, size_t why_bytes)
{
    const struct driver_members *members = &driver->members;
    const bool as_in_log = members->moved_index != members->index && !dgraft_driver_corrects(driver);
    const bool in_log = as_in_log && has_long_address(&members->now);
    if (strlen(address) < DGRAFT_ADDRESS_SHORT_BYTES || in_log) {
        return true;
    }
    const dgraft_node_id id = dgraft_driver_member_without(driver, DGRAFT_UNDERSTANDS_LONG_NAMES);
    (void)snprintf(
        why, why_bytes,
        "node %u is down, or of a version that reads addresses of at most %u characters: start or upgrade it "
        "first, or choose a shorter address",
        id, DGRAFT_ADDRESS_SHORT_BYTES - 1);
    return id == 0;
}

/* Checks the id and address of an added or moved member, like those of a founder. */
static bool address_valid(const struct dgraft_change *change, char *why, size_t why_bytes)
{
    struct dgraft_members members;
    char text[DGRAFT_ADDRESS_TEXT_BYTES + 16];
    if (change->address == NULL || strlen(change->address) >= DGRAFT_ADDRESS_TEXT_BYTES ||
        strchr(change->address, ',') != NULL || strstr(change->address, "/learner") != NULL) {
        (void)snprintf(why, why_bytes, "node %u needs an address, HOST:PORT", change->member);
        return false;
    }
    (void)snprintf(text, sizeof text, "%u=%s", change->member, change->address);
    if (dgraft_members_parse(text, &members, why, why_bytes) != DGRAFT_OK) {
        return false;
    }
    (void)snprintf(why, why_bytes, "%s is no address: write HOST:PORT", change->address);
    return strcmp(members.items[0].address, change->address) == 0; /* no spaces around it */
}

/* Returns whether an address leads each machine to itself, and whether it certainly does not. */
static bool leads_home(const char *address)
{
    return strncmp(address, "127.", 4) == 0 || strncmp(address, "[::1]:", 6) == 0 ||
           strncmp(address, "localhost:", 10) == 0;
}

static bool leads_elsewhere(const char *address)
{
    return address[strspn(address, "0123456789.:")] == '\0' && !leads_home(address);
}

/* Checks the address of a new or moved member against those of the others. */
static bool address_fits(const struct dgraft_driver *driver, const struct dgraft_change *change, char *why,
                         size_t why_bytes)
{
    const struct dgraft_members *members = &driver->members.now;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct dgraft_member *member = &members->items[i];
        if (member->id == change->member) {
            continue;
        }
        if (strcmp(member->address, change->address) == 0) {
            (void)snprintf(why, why_bytes, "%s is the address of node %u: move that one first, or remove it",
                           change->address, member->id);
            return false;
        }
        if (leads_home(change->address) && leads_elsewhere(member->address)) {
            (void)snprintf(why, why_bytes, "%s leads each machine to itself, and node %u is at %s", change->address,
                           member->id, member->address);
            return false;
        }
    }
    return true;
}

static bool address_usable(const struct dgraft_driver *driver, const struct dgraft_change *change, char *why,
                           size_t why_bytes)
{
    return address_valid(change, why, why_bytes) && address_fits(driver, change, why, why_bytes) &&
           address_understood(driver, change->address, why, why_bytes);
}

/* Inserts the store of a new member; the others keep theirs. */
static void store_insert(const struct dgraft_membership *old, const struct dgraft_change *change,
                         struct dgraft_membership *target)
{
    uint32_t slot = 0;
    for (dgraft_node_set left = dgraft_membership_all(target); left != 0 && slot < DGRAFT_MEMBERS_MAX;
         left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        target->stores[slot++] = id == change->member ? change->store : dgraft_membership_store(old, id);
    }
}

/* Makes the membership that a change should reach. Returns false and a sentence if the change is invalid. */
static bool target_make(const struct dgraft_driver *driver, const struct dgraft_change *change,
                        struct dgraft_membership *target, char *why, size_t why_bytes)
{
    const struct dgraft_membership *old = dgraft_core_membership(driver->core);
    const dgraft_node_set set = dgraft_node_id_valid(change->member) ? dgraft_node_set_of(change->member) : 0;
    const dgraft_node_id id = change->member;
    const bool voter = (old->voters & set) != 0;
    const bool learner = (old->learners & set) != 0;
    *target = *old;
    target->outgoing = 0;
    if (set == 0) {
        (void)snprintf(why, why_bytes, "%u is no node: ids are 1 to %u", id, DGRAFT_NODE_ID_MAX);
        return false;
    }
    switch (change->kind) {
    case DGRAFT_CHANGE_ADD_LEARNER:
    case DGRAFT_CHANGE_ADD_VOTER:
        if (voter || learner) {
            (void)snprintf(why, why_bytes, "node %u is a %s already", id, voter ? "voter" : "learner");
            return false;
        }
        if (dgraft_node_set_count(dgraft_membership_all(old)) >= DGRAFT_MEMBERS_MAX) {
            (void)snprintf(why, why_bytes, "a cluster has at most %u members", DGRAFT_MEMBERS_MAX);
            return false;
        }
        target->learners |= set;
        target->promote |= change->kind == DGRAFT_CHANGE_ADD_VOTER ? set : 0;
        store_insert(old, change, target);
        return address_usable(driver, change, why, why_bytes);
    case DGRAFT_CHANGE_MOVE: /* the core has no addresses: to it the members stay the same */
        (void)snprintf(why, why_bytes, "node %u is not a member", id);
        return (voter || learner) && address_usable(driver, change, why, why_bytes);
    case DGRAFT_CHANGE_PROMOTE:
        if (voter) {
            (void)snprintf(why, why_bytes, "node %u is a voter already", id);
        } else if ((old->promote & set) != 0) {
            (void)snprintf(why, why_bytes, "node %u is being promoted already, and catches up", id);
        } else {
            (void)snprintf(why, why_bytes, "node %u is not a member", id);
        }
        target->promote |= set;
        return learner && (old->promote & set) == 0;
    case DGRAFT_CHANGE_DEMOTE:
        (void)snprintf(why, why_bytes, learner ? "node %u is a learner already" : "node %u is not a member", id);
        target->voters &= ~set;
        target->learners |= set;
        break;
    case DGRAFT_CHANGE_REMOVE:
        (void)snprintf(why, why_bytes, "node %u is not a member", id);
        target->voters &= ~set;
        target->learners &= ~set;
        target->promote &= ~set;
        if (learner) {
            return true;
        }
        break;
    }
    if (voter && target->voters == 0) {
        (void)snprintf(why, why_bytes, "node %u is the only voter: nobody would be left to decide", id);
        return false;
    }
    return voter;
}

static const char *why_of(enum dgraft_outcome outcome)
{
    switch (outcome) {
    case DGRAFT_OUTCOME_NOT_LEADER:
        return "this node does not lead";
    case DGRAFT_OUTCOME_DISK:
        return "this node's disk failed";
    case DGRAFT_OUTCOME_TRANSFERRING:
        return "leadership is being transferred: try again";
    case DGRAFT_OUTCOME_CHANGING:
        return "another change is under way, or this leader has only just begun: try again shortly";
    case DGRAFT_OUTCOME_INVALID:
        return "the members that this would leave cannot be";
    case DGRAFT_OUTCOME_BEHIND:
        return "only a learner that has caught up can become a voter";
    case DGRAFT_OUTCOME_UNKNOWN:
    case DGRAFT_OUTCOME_LOST:
        return "leadership was lost before it was committed: ask the new leader whether it happened";
    case DGRAFT_OUTCOME_BUSY:
    case DGRAFT_OUTCOME_TOO_LARGE:
    case DGRAFT_OUTCOME_DONE:
    case DGRAFT_OUTCOME_EXPIRED:
        break;
    }
    return "";
}

/* Answers a change that is meant for another membership, or whose address the member already has. Returns false for any
 * other change. */
static bool answer_outdated(struct dgraft_driver *driver, struct dgraft_change *change)
{
    const struct dgraft_membership *now = dgraft_core_membership(driver->core);
    const bool meant =
        change->membership == 0 || (change->membership == now->index &&
                                    change->membership_checksum == dgraft_members_checksum(&driver->members.now));
    if (meant && (change->kind != DGRAFT_CHANGE_MOVE || !dgraft_change_made(&driver->members.now, change))) {
        return false;
    }
    if (now->outgoing != 0 || now->index > driver->commit) {
        refuse(driver, change, DGRAFT_OUTCOME_CHANGING, why_of(DGRAFT_OUTCOME_CHANGING));
        return true;
    }
    struct dgraft_change_answer said = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = driver->identity.node};
    if (!dgraft_change_made(&driver->members.now, change)) {
        said.fate = DGRAFT_PROPOSAL_REFUSED;
        said.reason = DGRAFT_OUTCOME_INVALID;
        said.why = "the members have changed since this was asked: look at them, and ask again";
        said.outdated = true;
    }
    answer(driver, change, &said);
    return true;
}

/* Checks whether the voters that answer and keep up would still be a majority. Answers from before the request prove
 * nothing, because a node may have died since. So the change waits until enough voters have answered again and have the
 * entries that were committed at the time of the request. This takes a heartbeat, also in a busy cluster. After two
 * election timeouts the change is refused, unless the member itself does not keep up: then nothing waits for it, and
 * the others need only answer. Returns whether the change may continue now. */
static bool voters_suffice(struct dgraft_driver *driver, struct dgraft_change *change, dgraft_node_set voters)
{
    struct dgraft_core_status core;
    char why[DGRAFT_WHY_BYTES];
    dgraft_core_status(driver->core, &core);
    if (change->force || (core.membership.voters & ~voters) == 0) {
        return true;
    }
    if (change->stepped_at_ns == 0) {
        change->stepped_at_ns = driver->now_ns;
        change->stepped_round = core.round;
        change->stepped_commit = core.commit;
    }
    dgraft_node_set lacks = dgraft_change_lacks(&core, voters, change->stepped_round, change->stepped_commit);
    if (lacks == 0) {
        return true;
    }
    if (driver->now_ns - change->stepped_at_ns < 2 * driver->options.core.election_timeout_ns) {
        change->next = driver->changes.held;
        driver->changes.held = change;
        return false;
    }
    if (dgraft_node_set_has(lacks, change->member)) {
        lacks = dgraft_change_lacks(&core, voters, change->stepped_round, 0);
        if (lacks == 0) {
            return true;
        }
    }
    dgraft_change_explain(&driver->members.now, change->member, lacks, why, sizeof why);
    refuse(driver, change, DGRAFT_OUTCOME_INVALID, why);
    return false;
}

/* Returns whether the others can still reach this leader if it gets another address. Old versions send only to the new
 * one. If it is not known yet whether a member is of such a version, the change waits. */
static bool stays_in_reach(struct dgraft_driver *driver, struct dgraft_change *change)
{
    char why[DGRAFT_WHY_BYTES];
    dgraft_node_id old = 0;
    if (change->kind != DGRAFT_CHANGE_MOVE || change->member != driver->identity.node || change->force) {
        return true;
    }
    if (!dgraft_driver_find_old(driver, &old)) {
        change->next = driver->changes.held;
        driver->changes.held = change;
        return false;
    }
    if (old != 0) {
        (void)snprintf(
            why, sizeof why,
            "node %u leads, and node %u is of a version that would send only to the new address: upgrade node "
            "%u first",
            change->member, old, old);
        refuse(driver, change, DGRAFT_OUTCOME_INVALID, why);
    }
    return old == 0;
}

static void step_change(struct dgraft_driver *driver, struct dgraft_change *change)
{
    char why[DGRAFT_WHY_BYTES] = "";
    struct dgraft_event event = {.kind = DGRAFT_EVENT_CHANGE};
    struct dgraft_membership *target = &event.u.change.target;
    if (driver->leads) {
        if (answer_outdated(driver, change)) {
            return;
        }
        if (!target_make(driver, change, target, why, sizeof why)) {
            refuse(driver, change, DGRAFT_OUTCOME_INVALID, why);
            return;
        }
        if (!stays_in_reach(driver, change) || !voters_suffice(driver, change, target->voters)) {
            return;
        }
    }
    change->id = ++driver->proposals.next_id;
    event.u.change.id = change->id;
    driver->changes.stepped = change;
    dgraft_driver_step(driver, &event);
    if (driver->changes.stepped != NULL) {
        assert(driver->changes.asked == NULL); /* the core accepts one at a time */
        driver->changes.asked = change;
        driver->changes.stepped = NULL;
    }
}

static void step_all(struct dgraft_driver *driver, struct dgraft_change *left)
{
    while (left != NULL) {
        struct dgraft_change *change = left;
        left = change->next;
        step_change(driver, change);
    }
}

/* Writes addresses into the log that members were given while their nodes were stopped (moved_members.h), or that the
 * program gives (driver_corrections.h). The core refuses this until this leader has committed an entry: then the next
 * turn tries again. Long addresses wait until every member can read them. */
static void step_moved(struct dgraft_driver *driver)
{
    const struct driver_members *members = &driver->members;
    struct dgraft_event event = {.kind = DGRAFT_EVENT_CHANGE};
    const bool moved = members->moved_index != 0 && members->moved_index == members->index;
    if (!driver->leads || driver->changes.asked != NULL || (!moved && !dgraft_driver_correction_due(driver)) ||
        (has_long_address(&members->now) && dgraft_driver_member_without(driver, DGRAFT_UNDERSTANDS_LONG_NAMES) != 0)) {
        return;
    }
    event.u.change.target = *dgraft_core_membership(driver->core);
    event.u.change.target.outgoing = 0;
    event.u.change.id = ++driver->proposals.next_id;
    dgraft_driver_step(driver, &event);
}

/* Changes that wait for voters come first. A leader wakes with each heartbeat, so they do not wait much longer than
 * necessary. */
void dgraft_driver_step_changes(struct dgraft_driver *driver)
{
    struct dgraft_change *held = driver->changes.held;
    driver->changes.held = NULL;
    step_moved(driver);
    step_all(driver, held);
    step_all(driver, take_in(driver));
}

void dgraft_driver_take_change_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome)
{
    struct dgraft_change **asked = driver->changes.stepped != NULL ? &driver->changes.stepped : &driver->changes.asked;
    struct dgraft_change *change = *asked;
    const bool done = outcome->outcome == DGRAFT_OUTCOME_DONE;
    const bool unknown = outcome->outcome == DGRAFT_OUTCOME_UNKNOWN;
    if (change == NULL || change->id != outcome->id) {
        return;
    }
    struct dgraft_change_answer said = {.reason = done ? 0 : outcome->outcome, .leader = outcome->leader};
    said.fate = done ? DGRAFT_PROPOSAL_COMMITTED : unknown ? DGRAFT_PROPOSAL_UNKNOWN : DGRAFT_PROPOSAL_REFUSED;
    said.why = why_of(outcome->outcome);
    *asked = NULL;
    answer(driver, change, &said);
}

/* Fills in the address of a member in a new membership. */
static void address_fill(const struct dgraft_driver *driver, struct dgraft_member *member)
{
    const struct dgraft_change *change = driver->changes.stepped;
    const struct dgraft_member *known = dgraft_members_find(&driver->members.now, member->id);
    const bool moves = change != NULL && change->kind == DGRAFT_CHANGE_MOVE && change->member == member->id;
    if (known != NULL && !moves) {
        (void)snprintf(member->address, sizeof member->address, "%s", dgraft_driver_address_to_log(driver, known));
        return;
    }
    assert(change != NULL && change->member == member->id && change->address != NULL);
    (void)snprintf(member->address, sizeof member->address, "%s", change->address);
}

const struct driver_named *dgraft_driver_frame_membership(struct dgraft_driver *driver,
                                                          const struct dgraft_action_write *write)
{
    uint8_t payload[DGRAFT_MEMBERSHIP_BYTES_MAX];
    const struct dgraft_membership *membership = dgraft_core_membership(driver->core);
    struct driver_named *named = driver->scratch.named;
    struct dgraft_members *made = &named->members[0];
    struct dgraft_record record = {
        .entry = {.index = write->first, .term = write->entry_term, .kind = DGRAFT_ENTRY_MEMBERSHIP},
        .log_time_ns = dgraft_driver_stamp(driver)};
    assert(membership->index == write->first);
    named->count = 1;
    named->told[0] = *membership;
    *made = (struct dgraft_members){.count = 0};
    for (dgraft_node_set left = dgraft_membership_all(membership); left != 0; left &= left - 1) {
        struct dgraft_member *member = &made->items[made->count++];
        member->id = dgraft_node_set_first(left);
        member->roles = dgraft_membership_roles(membership, member->id);
        member->store = dgraft_membership_store(membership, member->id);
        address_fill(driver, member);
    }
    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(made, payload);
    record.payload = payload;
    dgraft_driver_frame_record(driver, &record);
    return named;
}

static void refuse_all(struct dgraft_driver *driver, struct dgraft_change *left)
{
    while (left != NULL) {
        struct dgraft_change *change = left;
        left = change->next;
        refuse(driver, change, DGRAFT_OUTCOME_NOT_LEADER, "this node is closing");
    }
}

void dgraft_driver_end_changes(struct dgraft_driver *driver)
{
    refuse_all(driver, driver->changes.held);
    refuse_all(driver, take_in(driver));
    driver->changes.held = NULL;
    if (driver->changes.asked != NULL) {
        struct dgraft_change_answer said = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                            .reason = DGRAFT_OUTCOME_UNKNOWN,
                                            .why = "this node was closed before it was committed"};
        answer(driver, driver->changes.asked, &said);
        driver->changes.asked = NULL;
    }
}
