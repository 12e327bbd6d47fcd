/* Checks the rules after every move, and keeps the history that they need (explore_history.h). */
#include "explore_history.h"

#include "explore_members.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

/* A state as the rules use it: node i has id i + 1. */
struct scene {
    struct explore *explore;
    struct explore_history history;
    const struct explore_view *views[EXPLORE_NODES_MAX];
    const struct explore_view *before;
    const struct explore_view *now;
    uint32_t count;
    uint32_t node;
    uint32_t id;
};

static struct explore_history get(const struct explore *explore, uint32_t number)
{
    struct explore_history history;
    uint32_t size = 0;
    const uint8_t *bytes = explore_pool_get(&explore->histories, number, &size);
    assert(size == sizeof history);
    memcpy(&history, bytes, sizeof history);
    return history;
}

static uint32_t put(struct explore *explore, const struct explore_history *history)
{
    return explore_pool_put(&explore->histories, history, sizeof *history);
}

uint32_t explore_history_first(struct explore *explore)
{
    struct explore_history history;
    memset(&history, 0, sizeof history);
    history.committed.last = 1;
    history.committed.entries[0] = explore_entry(1, EXPLORE_CONTENT_INITIAL);
    return put(explore, &history);
}

static bool leads(const struct explore_view *view)
{
    return view->role == DGRAFT_ROLE_LEADER;
}

#define FAIL(scene, ...) explore_nodes_fail(&(scene)->explore->nodes, __VA_ARGS__)

static bool check_logs(const struct scene *scene)
{
    const struct explore_log *mine = &scene->now->log;
    for (uint32_t i = 0; i < scene->count; i++) {
        const struct explore_log *other = &scene->views[i]->log;
        uint16_t index = mine->last < other->last ? mine->last : other->last;
        while (index > 0 && explore_log_term(mine, index) != explore_log_term(other, index)) {
            index--;
        }
        if (explore_log_common(mine, other) < index) {
            return FAIL(scene, "I-LM: nodes %u and %u both have entry (%u, term %u) and differ at or before it",
                        scene->id, i + 1, index, explore_log_term(mine, index));
        }
    }
    return true;
}

/* Returns the membership that the node used before this step: if it is unchanged, a leader may append the next one. */
static struct explore_members members_before(const struct scene *scene)
{
    const struct explore_log *log = &scene->before->log;
    const uint32_t newest = explore_members_newest(log, log->last);
    struct explore_members members = {.voters = 0};
    if (newest != 0) {
        members = explore_members_get(&scene->explore->nodes, log->entries[newest - 1]);
    }
    return members;
}

/* Returns the nodes that voted for a new leader, and those for which this is unknown, because their term is newer, or
 * their disk was replaced. */
static uint32_t electors_of(const struct scene *scene)
{
    const struct explore_history *history = &scene->history;
    const uint8_t term = scene->now->term;
    uint32_t set = 1u << scene->node;
    for (uint32_t i = 0; i < scene->count; i++) {
        const bool voted = history->voted_term[i + 1] == term && history->voted_for[i + 1] == scene->id;
        const bool unknown = scene->views[i]->disk.term > term || history->lost[i + 1] != 0;
        set |= (uint32_t)(voted || unknown) << i;
    }
    return set;
}

static bool check_leader(struct scene *scene)
{
    struct explore_history *history = &scene->history;
    const struct explore_view *now = scene->now;
    if (!leads(now) || (leads(scene->before) && scene->before->term == now->term)) {
        return true;
    }
    if (history->leaders[now->term] != 0 && history->leaders[now->term] != scene->id) {
        return FAIL(scene, "I-LEAD: nodes %u and %u both lead term %u", history->leaders[now->term], scene->id,
                    now->term);
    }

    history->leaders[now->term] = (uint8_t)scene->id;
    const struct explore_members members = members_before(scene);
    if (!explore_members_decide(&members, electors_of(scene))) {
        return FAIL(scene, "I-LEAD: node %u leads term %u without a majority's votes", scene->id, now->term);
    }
    if (now->disk.damaged != 0) {
        return FAIL(scene, "I-DAMAGE: node %u leads term %u, and entry %u is damaged", scene->id, now->term,
                    explore_first_damaged(now->disk.damaged));
    }

    for (uint32_t i = 0; i < history->committed.last; i++) {
        if (history->committed_in[i] < now->term &&
            (i >= now->log.last || now->log.entries[i] != history->committed.entries[i])) {
            return FAIL(scene, "I-LC: node %u leads term %u without entry (%u, term %u), which is committed", scene->id,
                        now->term, i + 1, explore_entry_term(history->committed.entries[i]));
        }
    }
    return true;
}

static bool log_has(const struct explore_log *log, uint32_t index, uint16_t entry)
{
    return log->last >= index && log->entries[index - 1] == entry;
}

/* Returns whether a disk with this disk id (0: any) has the entry: the node's present disk, or a replaced one. */
static bool disk_has(const struct scene *scene, uint32_t node, uint8_t store, uint32_t index, uint16_t entry)
{
    const struct explore_disk *disk = &scene->views[node]->disk;
    uint32_t here = disk->store;
    struct explore_lost lost = {.before = scene->history.lost[node + 1]};
    bool has = (store == 0 || store == here) && log_has(&disk->log, index, entry);
    while (!has && lost.before != 0) {
        uint32_t size = 0;
        memcpy(&lost, explore_pool_get(&scene->explore->lost, lost.before - 1u, &size), sizeof lost);
        here--;
        has = (store == 0 || store == here) && log_has(&lost.log, index, entry);
    }
    return has;
}

/* Returns the members whose disk, as the membership names it, has the entry, or had it before it was replaced. */
static uint32_t holders_of(const struct scene *scene, const struct explore_members *members, uint32_t index,
                           uint16_t entry)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < scene->count; i++) {
        set |= (uint32_t)disk_has(scene, i, members->stores[i + 1], index, entry) << i;
    }
    return set;
}

/* Returns the membership whose majority a commit needs. A follower that commits first counts by the one in force at its
 * new commit index, as its leader did: a later one may be in its log already. */
static struct explore_members members_for_commit(const struct scene *scene)
{
    const struct explore_log *log = &scene->now->log;
    if (leads(scene->before) || leads(scene->now)) {
        return members_before(scene);
    }
    const uint32_t newest = explore_members_newest(log, scene->now->commit);
    return explore_members_get(&scene->explore->nodes, log->entries[newest - 1]);
}

/* Handles the first commit of entry `index` in the node's log. */
static bool commit(struct scene *scene, uint32_t index)
{
    struct explore_history *history = &scene->history;
    const uint16_t entry = scene->now->log.entries[index - 1];
    const struct explore_members members = members_for_commit(scene);
    const uint32_t holders = holders_of(scene, &members, index, entry);

    for (uint32_t i = 0; i < scene->count; i++) {
        const struct explore_view *view = scene->views[i];
        if (leads(view) && view->term > scene->now->term &&
            (view->log.last < index || view->log.entries[index - 1] != entry)) {
            return FAIL(scene, "I-LC: node %u commits (%u, term %u) in term %u; node %u leads term %u without it",
                        scene->id, index, explore_entry_term(entry), scene->now->term, i + 1, view->term);
        }
    }

    if (!explore_members_decide(&members, holders)) {
        const uint32_t voters = members.voters | members.outgoing;
        return FAIL(scene, "I-CQ: node %u commits (%u, term %u), which is on %u of %u disks", scene->id, index,
                    explore_entry_term(entry), (uint32_t)__builtin_popcount(holders & voters),
                    (uint32_t)__builtin_popcount(voters));
    }

    history->committed.entries[index - 1] = entry;
    history->committed.last = (uint8_t)index;
    history->committed_in[index - 1] = scene->now->term;
    return true;
}

static bool check_commit(struct scene *scene)
{
    const struct explore_view *now = scene->now;
    struct explore_log *committed = &scene->history.committed;
    if (now->commit > now->log.last) {
        return FAIL(scene, "I-CI: node %u commits %u and has %u", scene->id, now->commit, now->log.last);
    }

    const uint16_t least = now->commit < committed->last ? now->commit : committed->last;
    if (memcmp(now->log.entries, committed->entries, least * sizeof now->log.entries[0]) != 0) {
        return FAIL(scene, "I-SMS: node %u takes another entry for committed than was, at or before %u", scene->id,
                    least);
    }
    if (now->commit > committed->last && explore_log_term(&now->log, now->commit) != now->term) {
        return FAIL(scene, "I-CQ: node %u commits in term %u by an entry of term %u", scene->id, now->term,
                    explore_log_term(&now->log, now->commit));
    }

    while (now->commit > committed->last) {
        if (!commit(scene, committed->last + 1u)) {
            return false;
        }
    }

    const uint8_t held = explore_log_common(&scene->before->disk.log, committed);
    if (now->disk.store == scene->before->disk.store && explore_log_common(&now->disk.log, committed) < held) {
        return FAIL(scene, "I-TRUNC: the disk of node %u loses entry %u or one before, which is committed", scene->id,
                    held);
    }
    return true;
}

/* A leader of a later term may have overwritten entries that an older leader counts. The older one will learn of it. */
static bool check_match(const struct scene *scene)
{
    for (uint32_t i = 0; i < scene->count; i++) {
        const struct explore_view *leader = scene->views[i];
        for (uint32_t j = 0; leads(leader) && j < scene->count; j++) {
            const struct explore_view *peer = scene->views[j];
            const bool foreign = leader->store[j + 1] != 0 && leader->store[j + 1] != peer->disk.store;
            if (i == j || (i != scene->node && j != scene->node) || peer->disk.term > leader->term || foreign) {
                continue;
            }
            const uint8_t common = explore_log_common(&leader->log, &peer->disk.log);
            if (leader->match[j + 1] > common) {
                return FAIL(scene, "I-MATCH: node %u takes %u for durable at node %u, and it is up to %u", i + 1,
                            leader->match[j + 1], j + 1, common);
            }
        }
    }
    return true;
}

static bool note_vote(struct scene *scene, uint8_t term, uint8_t candidate)
{
    struct explore_history *history = &scene->history;
    const uint32_t id = scene->id;
    if (history->voted_term[id] == term && history->voted_for[id] != candidate) {
        return FAIL(scene, "I-VOTE: node %u votes for %u and for %u in term %u", id, history->voted_for[id], candidate,
                    term);
    }
    if (term > history->voted_term[id]) {
        history->voted_term[id] = term;
        history->voted_for[id] = candidate;
    }
    return true;
}

static bool check_ack(const struct scene *scene, const struct explore_message *ack)
{
    for (uint32_t i = 0; i < scene->count; i++) {
        const struct explore_view *leader = scene->views[i];
        if (!leads(leader) || leader->term != ack->term) {
            continue;
        }
        if (explore_log_common(&scene->now->disk.log, &leader->log) < ack->index) {
            return FAIL(scene, "I-ACK: node %u acknowledges %u to the leader of term %u, whose log is another",
                        scene->id, ack->index, ack->term);
        }
    }
    return true;
}

static bool check_sent(struct scene *scene, const struct explore_effects *effects)
{
    for (uint32_t i = 0; i < effects->sent_count; i++) {
        struct explore_message message;
        bool fine = true;
        explore_nodes_message(&scene->explore->nodes, effects->sent[i], &message);
        if (message.type == DGRAFT_MESSAGE_VOTE_REQUEST) {
            fine = note_vote(scene, message.term, message.from);
        } else if (message.type == DGRAFT_MESSAGE_VOTE_GRANT) {
            fine = note_vote(scene, message.request_term, message.to);
        } else if (message.type == DGRAFT_MESSAGE_APPEND_ACK) {
            fine = check_ack(scene, &message);
        }
        if (!fine) {
            return false;
        }
    }

    for (uint32_t i = 0; i < EXPLORE_READS_MAX; i++) {
        if (effects->ready[i] == 0) {
            continue;
        }
        if (effects->ready[i] < scene->history.read_floor[i]) {
            return FAIL(scene, "I-READ: a read is answered at %u, when it was made %u was committed",
                        effects->ready[i] - 1, scene->history.read_floor[i] - 1);
        }
        scene->history.read_floor[i] = 0;
    }
    return true;
}

/* Removes everything that can no longer matter. */
static void forget(struct scene *scene)
{
    struct explore_history *history = &scene->history;
    uint8_t oldest = UINT8_MAX;
    for (uint32_t i = 0; i < scene->count; i++) {
        const uint8_t term = scene->views[i]->disk.term;
        oldest = term < oldest ? term : oldest;
        if (history->voted_term[i + 1] < term) {
            history->voted_term[i + 1] = 0;
            history->voted_for[i + 1] = 0;
        }
    }

    memset(history->leaders, 0, dgraft_min32(oldest, EXPLORE_TERM_MAX));
    for (uint32_t i = 0; i < history->committed.last; i++) {
        if (history->committed_in[i] < oldest) {
            history->committed_in[i] = 0;
        }
    }
}

bool explore_history_follow(struct explore *explore, struct explore_state *state, uint32_t node, uint32_t former,
                            const struct explore_effects *effects)
{
    struct scene scene = {.explore = explore, .count = explore->options.nodes, .node = node, .id = node + 1};
    const struct explore_history before = get(explore, state->history);
    scene.history = before;
    for (uint32_t i = 0; i < scene.count; i++) {
        scene.views[i] = explore_nodes_view(&explore->nodes, state->nodes[i]);
    }

    scene.now = scene.views[node];
    scene.before = explore_nodes_view(&explore->nodes, former);
    if (!check_logs(&scene) || !check_leader(&scene) || !check_commit(&scene) || !check_match(&scene) ||
        !check_sent(&scene, effects)) {
        return false;
    }

    forget(&scene);
    if (memcmp(&scene.history, &before, sizeof before) != 0) {
        state->history = put(explore, &scene.history);
    }
    return true;
}

static uint16_t put_lost(struct explore *explore, const struct explore_lost *lost)
{
    const uint32_t number = 1 + explore_pool_put(&explore->lost, lost, sizeof *lost);
    assert(number <= UINT16_MAX);
    return (uint16_t)number;
}

void explore_history_format(struct explore *explore, struct explore_state *state, uint32_t node,
                            enum explore_origin origin)
{
    struct explore_history history = get(explore, state->history);
    const struct explore_lost lost = {.before = history.lost[node + 1],
                                      .log = explore_nodes_view(&explore->nodes, state->nodes[node])->disk.log};
    history.lost[node + 1] = put_lost(explore, &lost);
    history.voted_term[node + 1] = 0;
    history.voted_for[node + 1] = 0;
    history.reformatted |= origin == EXPLORE_ORIGIN_INITIAL;
    state->history = put(explore, &history);
}

bool explore_history_may_found(const struct explore *explore, const struct explore_state *state, uint32_t node)
{
    const uint8_t store = explore_nodes_view(&explore->nodes, state->nodes[node])->disk.store;
    bool known =
        explore->nodes.cluster.initial_members >= 3 && explore->nodes.cluster.initial_members == explore->options.nodes;
    for (uint32_t i = 0; i < explore->options.nodes; i++) {
        const struct explore_log *log = &explore_nodes_view(&explore->nodes, state->nodes[i])->disk.log;
        const uint32_t newest = explore_members_newest(log, log->last);
        known = known && (newest == 0 || i == node ||
                          explore_members_get(&explore->nodes, log->entries[newest - 1]).stores[node + 1] == store);
    }
    return known && get(explore, state->history).reformatted == 0;
}

void explore_history_read(struct explore *explore, struct explore_state *state, uint32_t read)
{
    struct explore_history history = get(explore, state->history);
    assert(read < EXPLORE_READS_MAX);
    history.read_floor[read] = (uint8_t)(1 + history.committed.last);
    state->history = put(explore, &history);
}

static uint16_t rename_lost(struct explore *explore, uint16_t number, const uint8_t *names)
{
    struct explore_lost lost;
    uint32_t size = 0;
    if (number == 0) {
        return 0;
    }
    memcpy(&lost, explore_pool_get(&explore->lost, number - 1u, &size), sizeof lost);
    lost.before = rename_lost(explore, lost.before, names);
    explore_members_rename(&explore->nodes, lost.log.entries, lost.log.last, names);
    return put_lost(explore, &lost);
}

uint32_t explore_history_rename(struct explore *explore, uint32_t number, const uint8_t *names)
{
    const struct explore_history from = get(explore, number);
    struct explore_history to = from;
    for (uint32_t term = 0; term <= EXPLORE_TERM_MAX; term++) {
        to.leaders[term] = names[from.leaders[term]];
    }

    for (uint32_t id = 1; id <= explore->options.nodes; id++) {
        to.voted_term[names[id]] = from.voted_term[id];
        to.voted_for[names[id]] = names[from.voted_for[id]];
        to.lost[names[id]] = rename_lost(explore, from.lost[id], names);
    }

    explore_members_rename(&explore->nodes, to.committed.entries, to.committed.last, names);
    return put(explore, &to);
}
