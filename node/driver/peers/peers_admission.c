/* Prevents two clusters from exchanging entries, even if they have the same name and members, and their logs the same
 * terms.
 *
 * Founders are formatted one by one, so nothing in their directories distinguishes a new cluster from an older one with
 * the same members. If one of the old disks is still in use, Log Matching takes its entries for those of the new
 * cluster:
 *   1. 1, 2 and 3 run a cluster, and are stopped. The disks of 1 and 2 are formatted again; that of 3 is forgotten.
 *   2. 1 and 2 elect a leader and commit entries, by chance in the same terms as the old cluster.
 *   3. 3 comes back. Its log holds an entry of the same index and term as the leader's last one, so it acknowledges all
 *      before it: the leader commits what is on its own disk alone, and 3 serves the values of the old cluster.
 *
 * So a node that knows of committed entries accepts messages only from stores that belong to its cluster. A store does
 *   - if this node's members' list names it, or that store's list names this node's store: stores are drawn at random;
 *   - or if both logs began with the same entry after the founders' (its `birth`): that covers the first moments, when
 *     no list names any store yet;
 *   - or if it knows of no committed entries, and only answers: a new node contradicts nothing.
 * A store that no list names is asked for an ABOUT. If it does not answer, it runs version 0.1.0 as it was first
 * released, and its messages are accepted.
 *
 * A founder without committed entries may be a new disk that replaces a lost one. While a member answers that remembers
 * another disk under this node's id, the node takes no part in elections. Otherwise two new disks of three could
 * outvote the one that has the data.
 *
 * Restored founders begin with a state that no entry describes, so Log Matching cannot tell whether it is the same.
 * They compare its fingerprint before they accept any message from a store that no list names. */
#include "marks.h"
#include "peers_parts.h"

#include <dgraft/advice.h>
#include <stdio.h>
#include <stdlib.h>

/* The features of this version. */
#define UNDERSTANDS ((uint64_t)DGRAFT_UNDERSTANDS_ABOUT | DGRAFT_UNDERSTANDS_LONG_NAMES)

/* After this many unanswered requests a node is assumed to run a version that does not know ABOUT. */
#define ASKS_MAX 8u

/* The same for a store that sends requests under an id for which this node's list names another disk. It may belong to
 * another cluster and not receive the requests, because the network fails in one direction. */
#define ASKS_OF_ANOTHER_DISK 256u

/* An ABOUT carries a restored founder's fingerprint in these bits of `understands`, which version 0.1.1 ignores. */
#define ORIGIN_SHIFT 8u
#define ORIGIN_MAX   UINT64_C(0xffffff)

enum { WAY_BYTES = 80, NOOP_BYTES_MAX = DGRAFT_RECORD_HEADER_BYTES + 64 };

/* The driver does not wait for answers that take longer. */
#define TRIP_NS_MAX UINT64_C(900000000)

/* How long an answer is valid, and a refused node is reported, in election timeouts. */
#define HOLDS_TIMEOUTS 8u

static dgraft_time_ns timeout_ns(const struct peers *peers)
{
    return peers->base->options.core.election_timeout_ns;
}

/* Return the fingerprint of the state that a founder began with, as an ABOUT has it; 0: unknown. */
static uint64_t own_origin(const struct peers *peers)
{
    return peers->acquaint.origin != 0 ? peers->acquaint.origin % ORIGIN_MAX + 1 : 0;
}

static uint64_t origin_of(const struct acquaintance *peer)
{
    return peer->about.understands >> ORIGIN_SHIFT & ORIGIN_MAX;
}

/* Returns whether something happened within that time. */
static bool lately(const struct peers *peers, dgraft_time_ns at_ns)
{
    return at_ns != 0 && peers->base->now_ns - at_ns < HOLDS_TIMEOUTS * timeout_ns(peers);
}

/* Returns the mark of the entry after the founders'; 0 if the log does not have it. It is the no-op of the first
 * leader: the time in it, in nanoseconds, distinguishes the clusters. While a snapshot replaces the log, the files
 * still hold the old log, whose first entries may never have been committed. */
static uint64_t birth_in_log(const struct peers *peers)
{
    struct bytes buffer = {.bytes = NULL};
    struct log_read read;
    struct dgraft_why why;
    const bool found = peers->log->forget == 0 && peers->log->durable >= 2 &&
                       dgraft_log_read(peers->log, 2, 2, NOOP_BYTES_MAX, &buffer, &read, &why) == DGRAFT_OK &&
                       read.bytes <= NOOP_BYTES_MAX;
    const uint64_t birth = found ? dgraft_snapshot_digest(buffer.bytes, DGRAFT_RECORD_HEADER_BYTES) | 1 : 0;
    free(buffer.bytes);
    return birth;
}

/* Handles the first committed entries: the nodes that sent or accepted them belong to this cluster. */
static void settle(struct peers *peers)
{
    struct dgraft_core_status core;
    dgraft_core_status(peers->base->core, &core);
    struct acquaintance *leader = &peers->of[core.leader].acquaintance;
    leader->admitted = core.leader != peers->base->identity.node;
    if (peers->acquaint.birth == 0 && leader->told) { /* a snapshot came instead of the first entries */
        peers->acquaint.birth = leader->about.birth;
    }
    for (uint32_t i = 0; i < core.peer_count; i++) {
        struct acquaintance *peer = &peers->of[core.peers[i].id].acquaintance;
        peer->admitted = peer->admitted || (core.peers[i].match >= 2 && core.peers[i].store == peer->store);
    }
}

/* Returns the store that this node's list of members names for an id; 0: none. */
static uint64_t store_of(const struct peers *peers, dgraft_node_id id)
{
    const uint64_t store = dgraft_membership_store(dgraft_core_membership(peers->base->core), id);
    return store != 0 ? store : dgraft_membership_store(dgraft_core_membership_before(peers->base->core), id);
}

static bool named(const struct peers *peers, dgraft_node_id id, uint64_t store)
{
    return store == dgraft_membership_store(dgraft_core_membership(peers->base->core), id) ||
           store == dgraft_membership_store(dgraft_core_membership_before(peers->base->core), id);
}

/* Returns whether this disk replaces a lost one, which the members' list still names. It contradicts nobody then, even
 * if it has installed a snapshot already: otherwise a new leader that the list in there does not name could not take it
 * up. A member that was removed is not in the list, and keeps to its cluster. */
static bool waits_to_be_named(const struct peers *peers)
{
    const uint64_t named_store = store_of(peers, peers->base->identity.node);
    return peers->acquaint.joined && named_store != 0 &&
           !dgraft_store_related(named_store, peers->base->identity.store);
}

/* Makes the store keep the mark as long as a founder may be recognized only by it, because the log will lose its first
 * entries. A disk that replaces a lost one keeps it until it is named: until then the mark alone says where its entries
 * come from. */
static void keep_birth(struct peers *peers)
{
    struct driver_members *members = &peers->members;
    struct driver_acquaint *acquaint = &peers->acquaint;
    if (acquaint->birth == 0 || acquaint->kept_for == members->index) {
        return;
    }
    bool all_named = members->now.count > 0; /* otherwise the list is damaged */
    for (uint32_t i = 0; i < members->now.count; i++) {
        all_named = all_named &&
                    dgraft_membership_store(dgraft_core_membership(peers->base->core), members->now.items[i].id) != 0;
    }
    const uint64_t before = acquaint->kept;
    const bool sure = !all_named || peers->base->commit >= members->index; /* otherwise it may be superseded */
    acquaint->kept = all_named && sure && !waits_to_be_named(peers) ? 0 : acquaint->birth;
    acquaint->kept_for = sure ? members->index : UINT64_MAX;
    dgraft_storage_keep_birth(peers->log->storage, acquaint->kept);
    if (acquaint->kept != 0 && acquaint->kept != before) {
        /* It is saved with the next write: soon, because the entry that has the mark may be damaged until then. */
        dgraft_log_write_soon(peers->log);
    }
}

/* Returns whether both know their cluster's mark, and it is not the same. */
static bool of_another_cluster(const struct peers *peers, const struct acquaintance *peer)
{
    const uint64_t birth = peers->acquaint.birth;
    const struct dgraft_about *about = &peer->about;
    return peer->told && birth != 0 && about->birth != 0 && about->settled != DGRAFT_SETTLED_NOT &&
           birth != about->birth;
}

/* From when this node knows of committed entries, another cluster could contradict them. The cluster's mark is then
 * saved, before the log loses its entry. */
static void watch_beginning(struct peers *peers)
{
    const struct base *base = peers->base;
    struct driver_acquaint *acquaint = &peers->acquaint;
    keep_birth(peers);
    if (acquaint->settled || base->commit < 2 || peers->log->durable < 2) {
        return;
    }
    acquaint->birth = acquaint->birth != 0 ? acquaint->birth : birth_in_log(peers);
    acquaint->settled = acquaint->birth != 0 || dgraft_core_membership(base->core)->voters != 0;
    if (acquaint->settled && base->turns > 1) {
        settle(peers);
    }
}

/* Returns the cluster's mark. The entry that has it may have been damaged when the first commit was known, and readable
 * again since. */
static uint64_t known_birth(struct peers *peers)
{
    struct driver_acquaint *acquaint = &peers->acquaint;
    const uint64_t birth = acquaint->birth != 0 ? acquaint->birth : birth_in_log(peers);
    acquaint->birth = acquaint->settled ? birth : acquaint->birth;
    return birth;
}

/* Returns the number that tells this process from others with the same disk. It does not reveal the seed. */
static uint32_t own_instance(const struct peers *peers)
{
    uint8_t seed[8];
    dgraft_put_u64(seed, peers->base->options.fragment_seed);
    return (uint32_t)dgraft_snapshot_digest(seed, sizeof seed) | 1;
}

void dgraft_peers_send_about(struct peers *peers, dgraft_node_id id, const struct dgraft_address *address,
                             enum about_kind kind)
{
    const struct base *base = peers->base;
    struct dgraft_transport *transport = base->options.transport;
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    const struct dgraft_frame_header header = {.cluster = base->identity.cluster,
                                               .group = base->identity.group,
                                               .from = base->identity.node,
                                               .to = dgraft_node_set_of(id),
                                               .store = base->identity.store,
                                               .generation = base->generation};
    const uint64_t named_store = store_of(peers, id);
    const enum dgraft_settled settled = !peers->acquaint.settled   ? DGRAFT_SETTLED_NOT
                                        : waits_to_be_named(peers) ? DGRAFT_SETTLED_UNNAMED
                                                                   : DGRAFT_SETTLED;
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    const struct dgraft_about about = {.birth = known_birth(peers),
                                       .knows_store = named_store == 0 && peer->admitted ? peer->store : named_store,
                                       .understands = UNDERSTANDS | own_origin(peers) << ORIGIN_SHIFT,
                                       .settled = settled,
                                       .asks = kind == ABOUT_QUESTION,
                                       .instance = own_instance(peers)};
    const struct iovec piece = {.iov_base = head, .iov_len = dgraft_frame_encode_about(&header, &about, head)};
    struct dgraft_outgoing outgoing = {
        .to = header.to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    if (address != NULL && !transport->one_send_for_all) {
        outgoing.to = 0;
        outgoing.address = *address;
    }
    peers->frames_sent++;
    const enum dgraft_status status = transport->ops->send(transport, &outgoing);
    (void)status; /* a failure counts as lost: it asks again */
}

/* Requests an ABOUT at the address from which a node was heard, because it may not be the member that the list means. */
static void send_question(struct peers *peers, dgraft_node_id id)
{
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    dgraft_peers_asked_elsewhere(peers, id);
    dgraft_peers_send_about(peers, id, peer->heard ? &peer->source : NULL, ABOUT_QUESTION);
}

/* Requests a node's ABOUT, unless it did so a moment ago. */
static void ask(struct peers *peers, dgraft_node_id id)
{
    const struct base *base = peers->base;
    struct acquaintance *peer = &peers->of[id].acquaintance;
    if (peer->asked_at_ns != 0 && base->now_ns - peer->asked_at_ns < timeout_ns(peers) / 4) {
        return;
    }
    peer->asked_once = base->now_ns - peer->asked_at_ns > TRIP_NS_MAX;
    peer->asked_at_ns = base->now_ns;
    peer->asked += peer->asked < ASKS_OF_ANOTHER_DISK;
    send_question(peers, id);
}

/* The same, but leaves time for an answer, whose delay is measured. */
static void ask_slowly(struct peers *peers, dgraft_node_id id)
{
    if (peers->base->now_ns - peers->of[id].acquaintance.asked_at_ns > TRIP_NS_MAX) {
        ask(peers, id);
    }
}

/* Returns the record of the store that uses this id, and begins a new one if the store has changed. */
static struct acquaintance *meet(struct peers *peers, dgraft_node_id id, uint64_t store,
                                 const struct dgraft_address *source)
{
    struct acquaintance *peer = &peers->of[id].acquaintance;
    if (peer->store != store) {
        *peer = (struct acquaintance){.store = store};
    }
    if (!peer->admitted) {
        peer->source = *source;
        peer->heard = true;
        peer->heard_at_ns = peers->base->now_ns;
    }
    return peer;
}

static bool of_this_cluster(const struct peers *peers, const struct acquaintance *peer)
{
    const uint64_t birth = peers->acquaint.birth;
    return dgraft_store_related(peer->about.knows_store, peers->base->identity.store) ||
           (birth != 0 && birth == peer->about.birth);
}

/* Returns whether the store that uses an id is known to belong to this node's cluster. */
static bool belongs(const struct peers *peers, dgraft_node_id id)
{
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    return peer->store != 0 &&
           (peer->admitted || named(peers, id, peer->store) || dgraft_store_related(store_of(peers, id), peer->store) ||
            (peer->told && of_this_cluster(peers, peer)));
}

/* Writes how to make a new directory for a member. Returns `way`. */
static const char *way_to_renew(dgraft_node_id id, char way[WAY_BYTES])
{
    (void)snprintf(way, WAY_BYTES,
                   dgraft_advice("`directory_lost` or dgraft_node_format_replacement for node %u",
                                 "`raftctl format DIR --node %u --replace SERVERS`"),
                   id);
    return way;
}

/* Logs why a node is refused, and how it could take part. If the list of members here lacks it, or this node, the list
 * may be outdated: then the other node's data is not to be given up. */
static void complain_stranger(struct peers *peers, dgraft_node_id id)
{
    char way[WAY_BYTES];
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    const dgraft_node_id self = peers->base->identity.node;
    if (dgraft_members_find(&peers->members.now, id) == NULL ||
        dgraft_members_find(&peers->members.now, self) == NULL) {
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                        "node %u's disk (store %016llx) belongs to another cluster of the same name, or this node was "
                        "removed from its cluster long ago: the two exchange nothing. If this node is to take part in "
                        "node %u's cluster, stop it, move %.200s aside, and make a new directory with %s",
                        id, (unsigned long long)peer->store, id, peers->base->options.directory,
                        way_to_renew(self, way));
    } else {
        dgraft_base_log(
            peers->base, DGRAFT_LOG_ERROR,
            "node %u's disk (store %016llx) belongs to another cluster of the same name and members: the "
            "two exchange nothing. If node %u is to take part in this one, stop it, move its directory aside, "
            "which may hold that cluster's only data, and make a new one with %s",
            id, (unsigned long long)peer->store, id, way_to_renew(id, way));
    }
}

static void refuse_stranger(struct peers *peers, dgraft_node_id id)
{
    struct acquaintance *peer = &peers->of[id].acquaintance;
    peer->refused_at_ns = peers->base->now_ns;
    ask(peers, id); /* it may learn of this node's store meanwhile */
    if (!peer->complained && peer->asked > 2) {
        peer->complained = true;
        complain_stranger(peers, id);
    }
}

static bool about_votes(enum dgraft_message_type type)
{
    return type <= DGRAFT_MESSAGE_VOTE_REFUSE;
}

/* Returns whether a peer remembers another disk of this node: its entries are not for this one. */
static bool remembers_another(const struct peers *peers, const struct acquaintance *peer)
{
    const uint64_t store = peer->about.knows_store;
    return peer->told && peer->about.settled != DGRAFT_SETTLED_NOT && store != 0 &&
           store != peers->base->identity.store;
}

/* Returns whether a message says what a log holds or which node should lead, instead of answering one that does. */
static bool claims(enum dgraft_message_type type)
{
    switch (type) {
    case DGRAFT_MESSAGE_PRE_VOTE_REQUEST:
    case DGRAFT_MESSAGE_VOTE_REQUEST:
    case DGRAFT_MESSAGE_APPEND:
    case DGRAFT_MESSAGE_TIMEOUT_NOW:
    case DGRAFT_MESSAGE_SNAPSHOT_CHUNK:
    case DGRAFT_MESSAGE_FETCH_ANSWER:
    case DGRAFT_MESSAGE_READ_ANSWER:
        return true;
    case DGRAFT_MESSAGE_PRE_VOTE_GRANT:
    case DGRAFT_MESSAGE_PRE_VOTE_REFUSE:
    case DGRAFT_MESSAGE_VOTE_GRANT:
    case DGRAFT_MESSAGE_VOTE_REFUSE:
    case DGRAFT_MESSAGE_APPEND_ACK:
    case DGRAFT_MESSAGE_APPEND_REFUSE:
    case DGRAFT_MESSAGE_SNAPSHOT_ACK:
    case DGRAFT_MESSAGE_FETCH:
    case DGRAFT_MESSAGE_READ_REQUEST:
        return false;
    }
    return true;
}

/* Returns whether this disk may be a founder's: no log contradicts it yet. */
static bool founds(const struct peers *peers)
{
    /* A store that joins, or replaces a lost disk, does not vote before a membership names it. */
    return !peers->acquaint.settled && peers->base->generation == 0 &&
           dgraft_core_membership(peers->base->core)->voters != 0;
}

/* Returns whether a node was heard whose ABOUT is still to come. It may remember another disk of this node, even if it
 * is not among the founders, because it was added later. */
static bool awaits_about(struct peers *peers)
{
    bool awaits = false;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        const struct acquaintance *peer = &peers->of[id].acquaintance;
        if (peer->heard && peer->store != 0 && !peer->told && peer->asked < ASKS_MAX) {
            ask(peers, id);
            awaits = true;
        }
    }
    return awaits;
}

static bool has_other_origin(const struct peers *peers, const struct acquaintance *peer)
{
    return origin_of(peer) != 0 && origin_of(peer) != own_origin(peers);
}

/* Refuses node `id`, because `founder` began with another state than this node. Which of them is right is unknown. */
static enum admission refuse_origin(struct peers *peers, dgraft_node_id id, dgraft_node_id founder)
{
    struct acquaintance *other = &peers->of[founder].acquaintance;
    peers->of[id].acquaintance.refused_at_ns = peers->base->now_ns;
    if (!other->complained) {
        other->complained = true;
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                        "node %u and this node were restored from different data: the two exchange nothing. Keep both "
                        "directories, decide which data is right, and make the other founder a new directory from "
                        "the same files",
                        founder);
    }
    return ADMISSION_REFUSED;
}

/* Checks that a peer began with the same state as this restored founder. A peer that joined later has no fingerprint:
 * before this node takes its first entries from such a one, it asks the other founders. */
static enum admission compare_origins(struct peers *peers, dgraft_node_id id)
{
    const struct driver_acquaint *acquaint = &peers->acquaint;
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    enum admission admission = ADMISSION_GRANTED;
    if (acquaint->origin == 0 || named(peers, id, peer->store)) {
        return ADMISSION_GRANTED;
    }
    if (!peer->told && peer->asked < ASKS_MAX) {
        ask(peers, id);
        return ADMISSION_WAITS;
    }
    if (has_other_origin(peers, peer)) {
        return refuse_origin(peers, id, id);
    }
    for (uint32_t i = 0; i < peers->members.now.count && origin_of(peer) == 0 && !acquaint->settled; i++) {
        const dgraft_node_id founder = peers->members.now.items[i].id;
        const struct acquaintance *other = &peers->of[founder].acquaintance;
        if (has_other_origin(peers, other) && other->about.settled != DGRAFT_SETTLED_NOT) {
            return refuse_origin(peers, id, founder);
        }
        if (founder != peers->base->identity.node && !other->told && other->asked < ASKS_MAX) {
            ask(peers, founder);
            admission = ADMISSION_WAITS;
        }
    }
    return admission;
}

enum admission dgraft_peers_check_cluster(struct peers *peers, const struct dgraft_message *message,
                                          const struct dgraft_address *source)
{
    struct acquaintance *peer = meet(peers, message->from, message->store, source);
    if (peer->admitted) {
        return ADMISSION_GRANTED;
    }
    const enum admission by_origin = compare_origins(peers, message->from);
    if (by_origin != ADMISSION_GRANTED) {
        return by_origin;
    }
    if (peers->acquaint.remembered_by != 0 && remembers_another(peers, peer)) {
        ask(peers, message->from); /* its list may name this disk by now */
        return ADMISSION_WAITS;
    }
    if (about_votes(message->type) && (peers->acquaint.remembered_by != 0 || (founds(peers) && awaits_about(peers)))) {
        return ADMISSION_WAITS;
    }
    if (message->store == 0 || !peers->acquaint.settled) {
        return ADMISSION_GRANTED;
    }
    if (belongs(peers, message->from)) {
        peer->admitted = true;
        return ADMISSION_GRANTED;
    }
    const bool apart = of_another_cluster(peers, peer);
    if (apart || (peer->told && peer->about.settled == DGRAFT_SETTLED)) {
        if (!apart && waits_to_be_named(peers)) {
            return ADMISSION_GRANTED;
        }
        refuse_stranger(peers, message->from);
        return ADMISSION_REFUSED;
    }
    if (peer->told && !claims(message->type)) {
        return ADMISSION_GRANTED;
    }
    ask(peers, message->from); /* for the first time, or because it knows more than when it answered */
    const bool another = claims(message->type) && store_of(peers, message->from) != 0;
    const uint32_t asks = another ? ASKS_OF_ANOTHER_DISK : ASKS_MAX;
    return peer->told || peer->asked < asks ? ADMISSION_WAITS : ADMISSION_GRANTED;
}

/* Searches for a member that remembers another disk under this node's id. */
static void look_back(struct peers *peers)
{
    const struct base *base = peers->base;
    struct driver_acquaint *acquaint = &peers->acquaint;
    const dgraft_node_id before = acquaint->remembered_by;
    dgraft_node_id by = 0;
    const bool new_disk = founds(peers);
    char way[WAY_BYTES];
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX && by == 0 && new_disk; id++) {
        const struct acquaintance *peer = &peers->of[id].acquaintance;
        by = remembers_another(peers, peer) && lately(peers, peer->told_at_ns) ? id : 0;
    }
    acquaint->remembered_by = by;
    if (by != 0 && acquaint->introduce_at_ns == UINT64_MAX) {
        acquaint->introduce_at_ns = base->now_ns; /* keep asking, to notice when that member becomes silent */
    }
    if (by != 0 && before == 0) {
        dgraft_base_log(
            peers->base, DGRAFT_LOG_ERROR,
            "node %u remembers another disk of node %u: this cluster exists already, and this new disk "
            "does not vote. If another node %u runs, this one was made with the wrong number. To keep the "
            "cluster's data, move %.200s aside and make it again with %s. Node %u may hold the last copy of that "
            "data: stop it only if the data is no longer wanted",
            by, base->identity.node, base->identity.node, base->options.directory,
            way_to_renew(base->identity.node, way), by);
    } else if (by == 0 && before != 0 && !peers->acquaint.settled) {
        dgraft_base_log(peers->base, DGRAFT_LOG_WARNING,
                        "node %u, which remembered another disk of node %u, is silent: "
                        "this node votes",
                        before, base->identity.node);
    }
}

/* Lets a founder that was started late, and received a snapshot instead of the first entries, learn the cluster's mark
 * from a member that its list names. Otherwise only the leader that sent the snapshot would recognize it. */
static void learn_birth(struct peers *peers, dgraft_node_id id)
{
    struct driver_acquaint *acquaint = &peers->acquaint;
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    if (acquaint->birth == 0 && acquaint->settled && peer->about.settled == DGRAFT_SETTLED &&
        (peer->admitted || named(peers, id, peer->store))) {
        acquaint->birth = peer->about.birth;
    }
}

/* Answers a request for an ABOUT. A member gets the answer in the same way as all other messages, so that it learns
 * which source address they have. Any other node gets it at the address from which it asks. */
static void send_answer(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    const bool member = belongs(peers, id) && dgraft_node_set_has(peers->members.reached, id);
    dgraft_peers_send_about(peers, id, member ? NULL : source, ABOUT_ANSWER);
}

void dgraft_peers_take_about(struct peers *peers, const struct dgraft_frame *frame, const struct dgraft_address *source)
{
    const dgraft_node_id id = frame->header.from;
    dgraft_peers_note_sender(peers, id, source);
    struct acquaintance *peer = meet(peers, id, frame->header.store, source);
    peer->source = *source;
    peer->about = frame->about;
    peer->told = true;
    peer->told_at_ns = peers->base->now_ns;
    if (!frame->about.asks && peer->asked_once) {
        peer->trip_ns = peers->base->now_ns - peer->asked_at_ns;
        peer->asked_once = false;
    }
    if (belongs(peers, id) || !peers->acquaint.settled) {
        dgraft_peers_hear_about(peers, id, source, &frame->about);
    }
    learn_birth(peers, id);
    peer->asked = peer->refused_at_ns != 0 && !of_this_cluster(peers, peer) ? peer->asked : 0;
    if (frame->about.asks) {
        send_answer(peers, id, source);
    }
    look_back(peers);
}

void dgraft_peers_handshake(struct peers *peers)
{
    const struct base *base = peers->base;
    struct driver_acquaint *acquaint = &peers->acquaint;
    watch_beginning(peers);
    if (base->now_ns < acquaint->introduce_at_ns) {
        return;
    }
    look_back(peers);
    bool more = acquaint->remembered_by != 0;
    if (acquaint->remembered_by != 0) {
        ask(peers, acquaint->remembered_by); /* does it still answer? */
    }
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        const dgraft_node_id id = peers->members.now.items[i].id;
        const struct acquaintance *peer = &peers->of[id].acquaintance;
        if (id == base->identity.node || belongs(peers, id)) {
            continue;
        }
        if (!peer->told && peer->asked < ASKS_MAX) {
            ask(peers, id);
            more = true;
        } else if (peer->told && peer->about.settled == DGRAFT_SETTLED_NOT && !acquaint->settled) {
            ask_slowly(peers, id); /* neither has entries that the other could contradict */
            more = true;
        } else if (peer->told || !lately(peers, peer->heard_at_ns)) {
            /* It may hear this node, and never be heard. If it belongs to another cluster, it must not take this
             * node's silence for that of an old version. */
            send_question(peers, id);
            more = true;
        }
    }
    acquaint->introduce_at_ns = more ? base->now_ns + timeout_ns(peers) / 4 : UINT64_MAX;
}

dgraft_node_set dgraft_peers_foreign(const struct peers *peers)
{
    dgraft_node_set set = 0;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        const struct acquaintance *peer = &peers->of[id].acquaintance;
        set |= lately(peers, peer->refused_at_ns) && !peer->admitted ? dgraft_node_set_of(id) : 0;
    }
    return set;
}

static uint64_t understood_by(const struct peers *peers, dgraft_node_id id)
{
    const struct acquaintance *peer = &peers->of[id].acquaintance;
    return id == peers->base->identity.node ? UNDERSTANDS : peer->told ? peer->about.understands : 0;
}

uint64_t dgraft_peers_understood(const struct peers *peers)
{
    uint64_t all = UNDERSTANDS;
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        all &= understood_by(peers, peers->members.now.items[i].id);
    }
    return all;
}

dgraft_node_id dgraft_peers_member_without(const struct peers *peers, enum dgraft_understands what)
{
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        const dgraft_node_id id = peers->members.now.items[i].id;
        if ((understood_by(peers, id) & what) == 0) {
            return id;
        }
    }
    return 0;
}

bool dgraft_peers_find_old(struct peers *peers, dgraft_node_id *old)
{
    bool known = true;
    *old = 0;
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        const dgraft_node_id id = peers->members.now.items[i].id;
        const struct acquaintance *peer = &peers->of[id].acquaintance;
        if (id == peers->base->identity.node || peer->store == 0 || peer->told) {
            continue;
        }
        if (peer->asked < ASKS_MAX) {
            ask(peers, id);
            known = false;
        } else if (*old == 0) {
            *old = id;
        }
    }
    return known;
}

dgraft_time_ns dgraft_peers_ask_trip(struct peers *peers)
{
    const struct dgraft_members *members = &peers->members.now;
    dgraft_time_ns trip_ns = UINT64_MAX;
    for (uint32_t i = 0; i < members->count; i++) {
        const dgraft_time_ns within_ns = peers->of[members->items[i].id].acquaintance.trip_ns;
        uint32_t answered = 1; /* this node itself */
        for (uint32_t j = 0; j < members->count; j++) {
            const dgraft_time_ns other_ns = peers->of[members->items[j].id].acquaintance.trip_ns;
            answered += other_ns != 0 && other_ns <= within_ns;
        }
        trip_ns = answered > members->count / 2 && within_ns != 0 && within_ns < trip_ns ? within_ns : trip_ns;
    }
    for (uint32_t i = 0; i < members->count; i++) {
        const dgraft_node_id id = members->items[i].id;
        if (id != peers->base->identity.node && peers->of[id].acquaintance.told) {
            ask_slowly(peers, id);
        }
    }
    return trip_ns != UINT64_MAX ? trip_ns : 0;
}

enum dgraft_status dgraft_peers_load_origin(struct peers *peers, struct dgraft_why *why)
{
    return dgraft_origin_read(peers->base->options.fs, peers->base->options.directory, &peers->acquaint.origin, why);
}

void dgraft_peers_load_cluster(struct peers *peers, const struct dgraft_found *found)
{
    struct driver_acquaint *acquaint = &peers->acquaint;
    acquaint->joined = found->joined;
    acquaint->kept_for = UINT64_MAX; /* nothing was kept yet */
    acquaint->kept = found->birth;
    acquaint->birth = found->birth != 0 ? found->birth : acquaint->birth;
}
