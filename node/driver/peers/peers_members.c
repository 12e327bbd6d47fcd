/* Keeps track of the members, their addresses, and which of them the transport reaches.
 *
 * The members in force are those that the newest MEMBERSHIP entry of the log names, committed or not [§4.1]. The core
 * uses their ids, roles and disk ids; their addresses are in the entries, which only the driver reads. So the driver
 * follows the log in the same way: a WRITE that truncates a MEMBERSHIP entry puts the previous one in force again, and
 * one that appends such an entry puts that in force. The index alone does not identify a membership: after a truncation
 * another one may have the same index.
 *
 * The transport reaches the members in force, those of the previous membership (removed nodes must still be told), and
 * every other node that has sent a request, at the address that the request came from. */
#include "node/directory/moved_members.h"
#include "node/state/sessions.h"
#include "peers_parts.h"
#include "wire/advice/words.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"
#include "wire/transport/without_key.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

/* Returns whether a member has the same disk as in the previous list. */
static bool stays(const struct peers *peers, dgraft_node_id id)
{
    const struct dgraft_member *now = dgraft_members_find(&peers->members.now, id);
    const struct dgraft_member *before = dgraft_members_find(&peers->members.before, id);
    return now != NULL && before != NULL && now->store == before->store;
}

static void reach(struct peers *peers, dgraft_node_id id, const char *address)
{
    struct peers_members *members = &peers->members;
    struct dgraft_transport *transport = peers->base->options.transport;
    char *known = peers->of[id].address;
    if (dgraft_node_set_has(members->reached, id) && strcmp(known, address) == 0) {
        return;
    }

    (void)snprintf(known, DGRAFT_ADDRESS_TEXT_BYTES, "%s", address);
    enum dgraft_status status = dgraft_peers_route(peers, id, ROUTE_LISTED);
    if (status == DGRAFT_OK) {
        members->reached |= dgraft_node_set_of(id);
        if (stays(peers, id)) {
            dgraft_peers_move_route(peers, id);
        } else {
            dgraft_peers_reset_route(peers, id);
        }
        if (peers->of[id].route.listed.size == 0 && !transport->one_send_for_all) {
            dgraft_base_log(peers->base, DGRAFT_LOG_WARNING,
                            "node %u's address %s is not known yet: its name is looked up "
                            "again and again",
                            id, address);
        }
        return;
    }
    if (status == DGRAFT_STATUS_NO_KEY) {
        members->reached |= dgraft_node_set_of(id); /* as a node that is down: the others go on */
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR, WITHOUT_KEY_PEER_FORMAT, id, address);
        return;
    }
    if (status == DGRAFT_STATUS_UNSUPPORTED) {
        members->reached |= dgraft_node_set_of(id); /* as a node that is down: the others go on */
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                        "node %u cannot be reached at %s: only the udp transport supports IPv6 link-local addresses. "
                        "%s",
                        id, address,
                        dgraft_sentence("Give it another address%s, or use %s on all nodes",
                                        dgraft_words()->move_member, dgraft_words()->use_udp));
        return;
    }

    dgraft_base_log(peers->base, DGRAFT_LOG_ERROR, "node %u's address %s cannot be used: %s", id, address,
                    dgraft_status_text(status));
    transport->ops->peer_remove(transport, id);
    members->reached &= ~dgraft_node_set_of(id);
}

static dgraft_node_set ids_of(const struct dgraft_members *members)
{
    dgraft_node_set ids = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        ids |= dgraft_node_set_of(members->items[i].id);
    }
    return ids;
}

/* Makes the transport reach all members, and no removed ones. */
static void reach_members(struct peers *peers)
{
    struct peers_members *members = &peers->members;
    struct dgraft_transport *transport = peers->base->options.transport;
    const struct dgraft_members *lists[] = {&members->now, &members->before};
    dgraft_node_set wanted = 0;
    for (uint32_t list = 0; list < 2; list++) {
        for (uint32_t i = 0; i < lists[list]->count; i++) {
            const struct dgraft_member *member = &lists[list]->items[i];
            if (member->id != peers->base->identity.node && !dgraft_node_set_has(wanted, member->id)) {
                reach(peers, member->id, member->address);
                wanted |= dgraft_node_set_of(member->id);
            }
        }
    }
    members->unusable = wanted & ~members->reached;
    members->non_members &= ~wanted;
    for (dgraft_node_set left = members->reached & ~wanted & ~members->non_members; left != 0; left &= left - 1) {
        transport->ops->peer_remove(transport, dgraft_node_set_first(left));
    }
    members->reached &= wanted | members->non_members;

    if (transport->ops->members_set != NULL) {
        transport->ops->members_set(transport, ids_of(&members->now));
    }
}

static void forget_members_before(struct peers *peers)
{
    peers->members.before = (struct dgraft_members){.count = 0};
    peers->members.before_index = 0;
}

/* Gets the members from the snapshot if the log no longer has their entry. */
static enum dgraft_status find_or_read_members(struct peers *peers, dgraft_index index, struct dgraft_members *members,
                                               struct dgraft_why *why)
{
    if (index != peers->members.applied_index) {
        return dgraft_log_read_members(peers->log, index, members, why);
    }
    *members = peers->members.applied;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_peers_load_members(struct peers *peers, const struct dgraft_found *found,
                                             struct dgraft_event_start *start, struct dgraft_why *why)
{
    const struct dgraft_driver_options *options = &peers->base->options;
    struct peers_members *members = &peers->members;
    dgraft_index now = found->membership_index;
    dgraft_index before = found->membership_before;
    const dgraft_index held = members->applied_index; /* the snapshot's, if there is one */
    if (held > now) {
        before = now;
        now = held;
    } else if (held > before && held != now) {
        before = held;
    }

    members->now = (struct dgraft_members){.count = 0};
    members->index = 0;
    forget_members_before(peers);
    if (now == 0) {
        return DGRAFT_OK; /* a joining node: a leader will send them */
    }

    enum dgraft_status status = find_or_read_members(peers, now, &members->now, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const char *directory = options->directory;
    bool moved;
    status = dgraft_moved_members(options->fs, directory, now, &members->now, &moved, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    members->moved_index = moved ? now : 0;
    dgraft_peers_follow_configured(peers, &members->now);
    dgraft_peers_use_configured(peers, &members->now);
    dgraft_membership_of(&members->now, now, &start->membership);
    members->index = now;
    if (before != 0) {
        status = find_or_read_members(peers, before, &members->before, why);
        if (status == DGRAFT_OK) {
            status = dgraft_moved_members(options->fs, directory, before, &members->before, &moved, why);
        }
        if (status != DGRAFT_OK) {
            return status;
        }
        dgraft_peers_use_configured(peers, &members->before);
        dgraft_membership_of(&members->before, before, &start->before);
        members->before_index = before;
    }

    reach_members(peers);
    for (uint32_t i = 0; i < members->now.count; i++) {
        const struct dgraft_member *member = &members->now.items[i];
        if (member->id != peers->base->identity.node && !dgraft_node_set_has(members->reached, member->id)) {
            return dgraft_why_set(why, DGRAFT_STATUS_ADDRESS, "node %u's address %s cannot be used", member->id,
                                  member->address);
        }
    }
    return DGRAFT_OK;
}

enum dgraft_refusal dgraft_peers_read_memberships(const struct dgraft_frame *frame, struct frame_memberships *named,
                                                  struct dgraft_message *message)
{
    struct dgraft_append *append = &message->u.append;
    const uint8_t *record = frame->records;
    named->count = 0;
    named->upgrade = 0;
    for (uint32_t i = 0; i < append->count; i++) {
        const struct dgraft_entry *entry = &append->entries[i];
        if (entry->kind == DGRAFT_ENTRY_MEMBERSHIP) {
            const uint32_t at = named->count;
            if (at == FRAME_MEMBERSHIPS_MAX) {
                append->count = i;
                break;
            }
            enum dgraft_refusal refusal = dgraft_membership_decode(record + DGRAFT_RECORD_HEADER_BYTES,
                                                                   entry->payload_bytes, &named->members[at]);
            if (refusal != DGRAFT_ACCEPT) {
                return refusal;
            }
            dgraft_membership_of(&named->members[at], entry->index, &named->for_core[at]);
            named->count++;
        } else if (entry->kind == DGRAFT_ENTRY_SESSION) {
            const uint32_t version =
                dgraft_sessions_upgrade_in(record + DGRAFT_RECORD_HEADER_BYTES, entry->payload_bytes);
            named->upgrade = dgraft_max32(version, named->upgrade);
        }
        record += dgraft_record_bytes(entry->payload_bytes);
    }

    append->memberships = named->for_core;
    append->membership_count = named->count;
    return DGRAFT_ACCEPT;
}

/* Returns whether a list names this node with this disk. While a new member catches up, it sees older lists, which may
 * name the disk of an earlier member with the same id. */
static bool names_this_node(const struct peers *peers, const struct dgraft_members *members)
{
    const struct dgraft_member *self = dgraft_members_find(members, peers->base->identity.node);
    return self != NULL && (self->store == 0 ? !peers->admission.joined
                                             : dgraft_store_related(self->store, peers->base->identity.store));
}

/* Puts other members in force. The previous ones must be known. */
static void enforce_members(struct peers *peers, dgraft_index index, const struct dgraft_members *members)
{
    peers->members.now = *members;
    peers->members.index = index;
    reach_members(peers);
    const struct dgraft_membership *membership = dgraft_core_membership(peers->base->core);
    dgraft_base_log(peers->base, DGRAFT_LOG_INFO, "entry %llu says who the members are: %u voter%s, %u learner%s%s",
                    (unsigned long long)index, dgraft_node_set_count(membership->voters),
                    plural_s(dgraft_node_set_count(membership->voters)), dgraft_node_set_count(membership->learners),
                    plural_s(dgraft_node_set_count(membership->learners)),
                    membership->outgoing != 0 ? "; the old voters decide as well until it is committed" : "");
}

/* Warns this node, which was a member until now, if it has been removed. */
static void warn_if_removed(struct peers *peers)
{
    if (dgraft_members_find(&peers->members.now, peers->base->identity.node) == NULL) {
        dgraft_base_log(peers->base, DGRAFT_LOG_WARNING, "this node is no longer a member: it neither votes nor leads");
    }
}

void dgraft_peers_follow_members(struct peers *peers, const struct dgraft_action_write *write,
                                 const struct frame_memberships *named)
{
    struct peers_members *members = &peers->members;
    const bool truncates = members->index > write->keep;
    const uint32_t count = named != NULL ? named->count : 0;
    if (!truncates && count == 0) {
        return;
    }

    struct dgraft_members now = members->now;
    dgraft_index index = members->index;
    bool changed = truncates;
    if (truncates) {
        now = members->before;
        index = members->before_index;
        forget_members_before(peers);
    }

    const bool was_member = names_this_node(peers, &now);
    for (uint32_t i = 0; i < count; i++) {
        const dgraft_index at = named->for_core[i].index;
        if (at >= write->first && at - write->first < write->count) {
            members->before = now;
            members->before_index = index;
            now = named->members[i];
            dgraft_peers_follow_configured(peers, &now);
            dgraft_peers_use_configured(peers, &now);
            index = at;
            changed = true;
        }
    }

    if (changed) {
        enforce_members(peers, index, &now);
        if (was_member) {
            warn_if_removed(peers);
        }
    }
}

void dgraft_peers_install_members(struct peers *peers, dgraft_index index, const struct dgraft_members *members)
{
    if (peers->members.index != index || peers->members.before_index != 0) {
        const bool was_member = names_this_node(peers, &peers->members.now);
        struct dgraft_members now = *members;
        dgraft_peers_follow_configured(peers, &now);
        dgraft_peers_use_configured(peers, &now);
        forget_members_before(peers);
        enforce_members(peers, index, &now);
        if (was_member) {
            warn_if_removed(peers);
        }
    }
}

bool dgraft_peers_members_agree(const struct peers *peers)
{
    const struct peers_members *members = &peers->members;
    const struct dgraft_membership *core = dgraft_core_membership(peers->base->core);
    struct dgraft_membership here = {.index = 0};
    if (members->index != 0) {
        dgraft_membership_of(&members->now, members->index, &here);
    }
    return here.index == core->index && here.voters == core->voters && here.outgoing == core->outgoing &&
           here.learners == core->learners && here.promote == core->promote &&
           memcmp(here.stores, core->stores, sizeof here.stores) == 0;
}

void dgraft_peers_apply_members(struct peers *peers, dgraft_index index, const uint8_t *payload, size_t size)
{
    struct dgraft_members members;
    const enum dgraft_refusal refusal = dgraft_membership_decode(payload, size, &members);
    assert(refusal == DGRAFT_ACCEPT); /* checked when the record was received or read */
    (void)refusal;
    dgraft_peers_set_applied(peers, index, &members);
}

/* A bus reaches such a node anyway. */
void dgraft_peers_note_sender(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    struct peers_members *members = &peers->members;
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const dgraft_node_set set = dgraft_node_set_of(id);
    if (id == peers->base->identity.node || peers->base->options.transport->one_send_for_all ||
        ((members->reached & set) != 0 && (members->non_members & set) == 0)) {
        return;
    }
    dgraft_address_text(source, text, sizeof text);
    reach(peers, id, text);
    members->non_members |= set & members->reached;
}

void dgraft_peers_set_applied(struct peers *peers, dgraft_index index, const struct dgraft_members *members)
{
    peers->members.applied = *members;
    peers->members.applied_index = index;
}

dgraft_node_set dgraft_peers_applied_ids(const struct peers *peers)
{
    return ids_of(&peers->members.applied);
}
