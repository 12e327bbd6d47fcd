/* The host of a core: the simplest code that carries out its actions, and the rules that can be checked for a single
 * node. */
#include "explore_canon.h"
#include "explore_guard.h"
#include "explore_members.h"

#include <assert.h>
#include <string.h>

/* The size of an entry in a message, far below all limits of the configuration. */
#define ENTRY_BYTES 64u

#define ANSWERS_MAX 32u

/* One event, and the host's answers to the core that follow from it. */
struct exchange {
    struct explore_nodes *nodes;
    struct explore_host *host;
    struct dgraft_core *core;
    const uint16_t *entries; /* that came with the event */
    struct explore_effects *effects;
    struct dgraft_event answers[ANSWERS_MAX];
    uint32_t answer_count;
};

static struct dgraft_event *answer(struct exchange *exchange, enum dgraft_event_kind kind)
{
    assert(exchange->answer_count < ANSWERS_MAX);
    struct dgraft_event *event = &exchange->answers[exchange->answer_count++];
    *event = (struct dgraft_event){.kind = kind};
    return event;
}

static uint16_t entry_of(const struct exchange *exchange, const struct dgraft_action_write *write, uint32_t nth)
{
    if (write->entry_term == 0) {
        return exchange->entries[write->skip + nth];
    }
    uint32_t content = EXPLORE_CONTENT_NOOP;
    if (write->made == DGRAFT_ENTRY_MEMBERSHIP) {
        content = explore_members_put(exchange->nodes, dgraft_core_membership(exchange->core));
    } else if (write->made != DGRAFT_ENTRY_NOOP) {
        content = exchange->entries[write->skip + nth];
    }
    return explore_entry((uint32_t)write->entry_term, content);
}

/* Returns whether a WRITE contradicts the entries that it overwrites. If the first of them is damaged, the WRITE may
 * begin with equal entries: everything up to the contradiction is replaced at once. */
static bool conflicts(const struct explore_host *host, const struct explore_write *write)
{
    const uint8_t left = (uint8_t)(host->log.last - write->keep);
    const uint8_t most = write->count < left ? write->count : left;
    uint8_t same = 0;
    while (same < most && host->log.entries[write->keep + same] == write->entries[same]) {
        same++;
    }
    return same < most && (same == 0 || (host->disk.damaged & explore_entry_bit(write->keep + 1u)) != 0) &&
           explore_entry_term(host->log.entries[write->keep + same]) != explore_entry_term(write->entries[same]);
}

static bool take_write(struct exchange *exchange, const struct dgraft_action_write *write)
{
    struct explore_host *host = exchange->host;
    struct explore_log *log = &host->log;
    if (host->write_count == EXPLORE_WRITES_MAX || write->keep + write->count > EXPLORE_LOG_MAX ||
        write->term > EXPLORE_TERM_MAX) {
        return explore_nodes_fail(exchange->nodes, "out of the model's bounds: %u WRITEs, %u entries, terms to %u",
                                  EXPLORE_WRITES_MAX, EXPLORE_LOG_MAX, EXPLORE_TERM_MAX);
    }
    if (write->made != 0 && write->made != DGRAFT_ENTRY_NOOP && write->made != DGRAFT_ENTRY_MEMBERSHIP) {
        return explore_nodes_fail(exchange->nodes, "the model does not know entries of kind %u", write->made);
    }
    if (write->keep > log->last || (write->count > 0 && write->first != write->keep + 1)) {
        return explore_nodes_fail(exchange->nodes, "I-LM: a WRITE leaves a gap in the log");
    }

    struct explore_write *noted = &host->writes[host->write_count++];
    *noted = (struct explore_write){.state = write->state,
                                    .term = (uint8_t)write->term,
                                    .vote = (uint8_t)write->vote,
                                    .appends = write->count > 0 || write->keep < log->last,
                                    .keep = (uint8_t)write->keep,
                                    .count = (uint8_t)write->count};
    for (uint32_t i = 0; i < write->count; i++) {
        noted->entries[i] = entry_of(exchange, write, i);
    }

    if (write->keep < log->last && !conflicts(host, noted)) {
        return explore_nodes_fail(exchange->nodes, "I-TRUNC: entries after %u are cut off without a conflict of terms",
                                  noted->keep);
    }
    if (write->keep < log->last && write->entry_term != 0) {
        return explore_nodes_fail(exchange->nodes, "I-LAO: a leader overwrites its own log after %u", noted->keep);
    }

    explore_log_write(log, noted);
    return true;
}

static bool take_repair(struct exchange *exchange, const struct dgraft_action_mend *mend)
{
    struct explore_host *host = exchange->host;
    if (host->write_count == EXPLORE_WRITES_MAX || mend->first + mend->count - 1 > host->disk.log.last) {
        return explore_nodes_fail(exchange->nodes,
                                  "I-MEND: %u entries are repaired from %llu on, the disk has entries to %u",
                                  mend->count, (unsigned long long)mend->first, host->disk.log.last);
    }

    struct explore_write *noted = &host->writes[host->write_count++];
    *noted = (struct explore_write){.repairs = 1, .keep = (uint8_t)(mend->first - 1), .count = (uint8_t)mend->count};
    memcpy(noted->entries, exchange->entries, noted->count * sizeof noted->entries[0]);
    for (uint32_t i = noted->keep; i < noted->keep + mend->count; i++) {
        if (host->disk.log.entries[i] != exchange->entries[i - noted->keep] ||
            (host->disk.damaged & explore_entry_bit(i + 1)) == 0) {
            return explore_nodes_fail(exchange->nodes,
                                      "I-MEND: entry %u is repaired as one of term %u, and was another or is whole",
                                      i + 1, explore_entry_term(exchange->entries[i - noted->keep]));
        }
    }
    return true;
}

/* The storage is opened again when all WRITEs are done. A core that requests this during a MEND has forgotten the
 * MEND. */
static bool take_reopen(struct exchange *exchange)
{
    struct explore_host *host = exchange->host;
    host->reopen = 1;
    for (uint32_t i = 0; i < host->write_count; i++) {
        if (host->writes[i].repairs != 0) {
            return explore_nodes_fail(exchange->nodes,
                                      "I-MEND: the storage is to be opened again while a MEND is in progress");
        }
    }
    return true;
}

/* Packs the entries of a message. Returns false if one is missing. */
static bool pack_entries(const struct exchange *exchange, dgraft_index first, dgraft_index last,
                         struct explore_message *out)
{
    if (last > exchange->host->log.last) {
        return false;
    }

    out->count = (uint8_t)(last + 1 - first);
    for (uint32_t i = 0; i < out->count; i++) {
        if ((exchange->host->disk.damaged & explore_entry_bit(first + i)) != 0) {
            return explore_nodes_fail(exchange->nodes, "I-DAMAGE: entry %u is given, which is damaged here",
                                      (uint32_t)first + i);
        }
        out->entries[i] = exchange->host->log.entries[first - 1 + i];
    }
    return true;
}

/* Returns the term of an entry on disk or under way; 0 if it cannot be read. */
static uint8_t term_held(const struct explore_host *host, dgraft_index index)
{
    return explore_log_common(&host->disk.log, &host->log) >= index ? explore_disk_term(&host->disk, index)
                                                                    : explore_log_term(&host->log, index);
}

/* Packs a FETCH_ANSWER like raftd's host: checks whether the log holds the anchor, whose term the core may not know. */
static bool pack_fetched(const struct exchange *exchange, const struct dgraft_action_send *send,
                         struct explore_message *out)
{
    const struct dgraft_fetch_answer *fetched = &send->message.u.fetch_answer;
    out->index = (uint8_t)fetched->first;
    out->anchor = (uint8_t)fetched->anchor.index;
    out->anchor_term = (uint8_t)fetched->anchor.term;
    out->reason = (uint8_t)fetched->verdict;
    if (fetched->verdict != DGRAFT_FETCH_HAVE) {
        return true;
    }
    if (term_held(exchange->host, fetched->anchor.index) != fetched->anchor.term) {
        out->reason = DGRAFT_FETCH_HAVE_NOT;
        return true;
    }
    return pack_entries(exchange, fetched->first, send->last.index, out);
}

/* Packs a message. Returns false if it does not fit. */
static bool pack(const struct exchange *exchange, const struct dgraft_action_send *send, struct explore_message *out)
{
    const struct dgraft_message *message = &send->message;
    memset(out, 0, sizeof *out);
    out->type = (uint8_t)message->type;
    out->from = (uint8_t)message->from;
    out->term = (uint8_t)message->term;
    out->store = exchange->host->disk.store;
    out->forgot = exchange->host->disk.origin == EXPLORE_ORIGIN_REPLACES;
    switch (message->type) {
    case DGRAFT_MESSAGE_PRE_VOTE_REQUEST:
    case DGRAFT_MESSAGE_VOTE_REQUEST:
        out->request_term = (uint8_t)message->u.vote_request.term;
        out->index = (uint8_t)message->u.vote_request.last.index;
        out->index_term = (uint8_t)message->u.vote_request.last.term;
        out->transfer = message->u.vote_request.transfer;
        return true;
    case DGRAFT_MESSAGE_PRE_VOTE_GRANT:
    case DGRAFT_MESSAGE_PRE_VOTE_REFUSE:
    case DGRAFT_MESSAGE_VOTE_GRANT:
    case DGRAFT_MESSAGE_VOTE_REFUSE:
        out->request_term = (uint8_t)message->u.vote_reply.term;
        out->reason = (uint8_t)message->u.vote_reply.reason;
        return true;
    case DGRAFT_MESSAGE_APPEND:
        out->index = (uint8_t)message->u.append.prev.index;
        out->index_term = (uint8_t)message->u.append.prev.term;
        out->commit = (uint8_t)message->u.append.commit;
        out->round = (uint8_t)message->u.append.round;
        if (message->u.append.round > UINT8_MAX) {
            return explore_nodes_fail(exchange->nodes, "out of the model's bounds: heartbeats of more than %u rounds",
                                      UINT8_MAX);
        }
        return pack_entries(exchange, out->index + 1u, send->last.index, out);
    case DGRAFT_MESSAGE_APPEND_ACK:
        out->index = (uint8_t)message->u.append_ack.match;
        out->round = (uint8_t)message->u.append_ack.round;
        return true;
    case DGRAFT_MESSAGE_APPEND_REFUSE:
        out->index = (uint8_t)message->u.append_refuse.prev;
        out->hint = (uint8_t)message->u.append_refuse.hint.index;
        out->hint_term = (uint8_t)message->u.append_refuse.hint.term;
        out->round = (uint8_t)message->u.append_refuse.round;
        out->reason = (uint8_t)message->u.append_refuse.reason;
        return true;
    case DGRAFT_MESSAGE_TIMEOUT_NOW:
        out->index = (uint8_t)message->u.timeout_now.last.index;
        out->index_term = (uint8_t)message->u.timeout_now.last.term;
        return true;
    case DGRAFT_MESSAGE_READ_REQUEST:
        out->token = (uint8_t)message->u.read_request.token;
        return message->u.read_request.token <= UINT8_MAX;
    case DGRAFT_MESSAGE_READ_ANSWER:
        out->token = (uint8_t)message->u.read_answer.token;
        out->index = (uint8_t)message->u.read_answer.index;
        return true;
    case DGRAFT_MESSAGE_LEADER_STORED:
        out->index = (uint8_t)message->u.leader_stored.index;
        out->receiver_store = (uint8_t)message->u.leader_stored.receiver_store;
        return true;
    case DGRAFT_MESSAGE_FETCH:
        out->index = (uint8_t)message->u.fetch.first;
        out->last = (uint8_t)message->u.fetch.last;
        out->anchor = (uint8_t)message->u.fetch.anchor.index;
        out->anchor_term = (uint8_t)message->u.fetch.anchor.term;
        return true;
    case DGRAFT_MESSAGE_FETCH_ANSWER:
        return pack_fetched(exchange, send, out);
    case DGRAFT_MESSAGE_SNAPSHOT_CHUNK: /* the model's hosts make no snapshots */
    case DGRAFT_MESSAGE_SNAPSHOT_ACK:
        return false;
    }
    return false;
}

static dgraft_index applied(const struct exchange *exchange)
{
    struct dgraft_core_status status;
    dgraft_core_status(exchange->core, &status);
    return status.applied;
}

/* Checks that everything a message promises is on disk. Applied entries are known to be committed, damaged or not. */
static bool promise_kept(struct exchange *exchange, const struct explore_message *message)
{
    const struct explore_disk *disk = &exchange->host->disk;
    if (message->term > disk->term) {
        return explore_nodes_fail(exchange->nodes, "I-DURVOTE: a message leaves with term %u, the disk has %u",
                                  message->term, disk->term);
    }

    const bool vote = message->type == DGRAFT_MESSAGE_VOTE_GRANT || message->type == DGRAFT_MESSAGE_VOTE_REQUEST;
    const uint8_t whom = message->type == DGRAFT_MESSAGE_VOTE_GRANT ? message->to : message->from;
    if (vote && (disk->term != message->request_term || disk->vote != whom)) {
        return explore_nodes_fail(exchange->nodes, "I-DURVOTE: a vote of term %u leaves, the disk has term %u, vote %u",
                                  message->request_term, disk->term, disk->vote);
    }
    if (message->type == DGRAFT_MESSAGE_APPEND_ACK && message->index > disk->log.last) {
        return explore_nodes_fail(exchange->nodes, "I-ACK: %u is acknowledged, the disk has entries to %u",
                                  message->index, disk->log.last);
    }

    const uint8_t damaged = explore_first_damaged(disk->damaged & exchange->host->told);
    if (message->type == DGRAFT_MESSAGE_APPEND_ACK && message->index >= damaged && message->index > applied(exchange)) {
        return explore_nodes_fail(exchange->nodes, "I-DAMAGE: %u is acknowledged, and entry %u is damaged",
                                  message->index, damaged);
    }
    return true;
}

static bool take_send(struct exchange *exchange, const struct dgraft_action_send *send)
{
    struct explore_nodes *nodes = exchange->nodes;
    struct explore_message message;
    if (!pack(exchange, send, &message)) {
        return explore_nodes_fail(nodes, "the model does not know messages of type %u, or this one is out of bounds",
                                  send->message.type);
    }

    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        message.to = (uint8_t)dgraft_node_set_first(left);
        if (message.to > nodes->node_count || exchange->effects->sent_count == EXPLORE_SENT_MAX) {
            return explore_nodes_fail(nodes, "a message goes to node %u, or a step sends too many", message.to);
        }
        if (!promise_kept(exchange, &message)) {
            return false;
        }
        exchange->effects->sent[exchange->effects->sent_count++] =
            explore_pool_put(&nodes->messages, &message, sizeof message);
    }

    if (message.type == DGRAFT_MESSAGE_APPEND && message.count > 0) {
        answer(exchange, DGRAFT_EVENT_SENT)->u.sent = (struct dgraft_event_sent){.receivers = send->receivers,
                                                                                 .term = send->message.term,
                                                                                 .prev = message.index,
                                                                                 .last = send->last.index,
                                                                                 .bytes = message.count * ENTRY_BYTES};
    }
    return true;
}

static bool readable(const struct exchange *exchange, const struct dgraft_action_apply *apply)
{
    uint16_t damaged = 0;
    for (dgraft_index index = apply->first; index <= apply->last; index++) {
        damaged |= exchange->host->disk.damaged & explore_entry_bit(index);
    }
    return damaged == 0;
}

static bool carry_out(struct exchange *exchange, const struct dgraft_action *action)
{
    switch (action->kind) {
    case DGRAFT_ACTION_WRITE:
        return take_write(exchange, &action->u.write);
    case DGRAFT_ACTION_SEND:
        return take_send(exchange, &action->u.send);
    case DGRAFT_ACTION_APPLY:
        if (action->u.apply.last > exchange->host->disk.log.last) {
            return explore_nodes_fail(exchange->nodes, "I-SMS: entry %llu is applied, the disk has entries to %u",
                                      (unsigned long long)action->u.apply.last, exchange->host->disk.log.last);
        }
        if (!readable(exchange, &action->u.apply)) {
            return explore_nodes_fail(exchange->nodes, "I-DAMAGE: an entry up to %llu is applied, and is damaged",
                                      (unsigned long long)action->u.apply.last);
        }
        answer(exchange, DGRAFT_EVENT_APPLIED)->u.applied.index = action->u.apply.last;
        return true;
    case DGRAFT_ACTION_LOOKUP:
        answer(exchange, DGRAFT_EVENT_TERM)->u.term.position =
            (struct dgraft_position){action->u.lookup.index, term_held(exchange->host, action->u.lookup.index)};
        return true;
    case DGRAFT_ACTION_READ_READY:
        exchange->effects->ready[action->u.read_ready.id - 1] = (uint8_t)(1 + action->u.read_ready.index);
        return true;
    case DGRAFT_ACTION_MEND:
        return take_repair(exchange, &action->u.mend);
    case DGRAFT_ACTION_REOPEN:
        return take_reopen(exchange);
    case DGRAFT_ACTION_ACCEPTED:
    case DGRAFT_ACTION_OUTCOME: /* the model has no clients */
    case DGRAFT_ACTION_NOTICE:
        return true;
    case DGRAFT_ACTION_SNAPSHOT_STORE: /* the model's hosts make no snapshots */
    case DGRAFT_ACTION_INSTALL:
    case DGRAFT_ACTION_COMPACT:
        break;
    }
    return explore_nodes_fail(exchange->nodes, "the model does not know actions of kind %u", action->kind);
}

static const char *core_broken(const struct explore_nodes *nodes, const struct dgraft_core *core,
                               const struct dgraft_event *event)
{
    const struct dgraft_core *before = (const struct dgraft_core *)(const void *)nodes->before;
    const char *broken = dgraft_core_check_step(before, core, event, nodes->actions);
    return broken != NULL ? broken : dgraft_core_check(core);
}

static bool step(struct exchange *exchange, const struct dgraft_event *event)
{
    struct explore_nodes *nodes = exchange->nodes;
    enum dgraft_status status = DGRAFT_OK;
    memcpy(nodes->before, exchange->core, nodes->node_bytes - EXPLORE_HOST_BYTES);
    nodes->steps++;
    if (!explore_guard_step(exchange->core, event, nodes->actions, &status)) {
        return explore_nodes_fail(nodes, "an assertion of the core does not hold");
    }
    if (status != DGRAFT_OK) {
        return explore_nodes_fail(nodes, "the core refuses an event of kind %u: %s", event->kind,
                                  dgraft_status_name(status));
    }

    const char *broken = nodes->bare ? NULL : core_broken(nodes, exchange->core, event);
    if (broken != NULL) {
        return explore_nodes_fail(nodes, "the core's own rule: %s", broken);
    }

    struct dgraft_core_status now;
    dgraft_core_status(exchange->core, &now);
    if (now.poisoned) {
        return explore_nodes_fail(nodes, "I-SMS: an append contradicts what this node knows to be committed");
    }

    for (uint32_t i = 0; i < nodes->actions->count; i++) {
        if (!carry_out(exchange, &nodes->actions->items[i])) {
            return false;
        }
    }
    return true;
}

static bool members_in_force(const struct exchange *exchange)
{
    const struct explore_log *log = &exchange->host->log;
    const uint32_t newest = explore_members_newest(log, log->last);
    const uint32_t index = (uint32_t)dgraft_core_membership(exchange->core)->index;
    return index == newest ||
           explore_nodes_fail(exchange->nodes,
                              "I-CFG: a node goes by the membership of entry %u, the newest in its log is %u", index,
                              newest);
}

bool explore_host_step(struct explore_nodes *nodes, const struct dgraft_event *event, const uint16_t *entries,
                       struct explore_effects *effects)
{
    struct exchange exchange = {.nodes = nodes,
                                .host = explore_node_host(nodes->node),
                                .core = explore_node_core(nodes->node),
                                .entries = entries,
                                .effects = effects};
    if (!step(&exchange, event)) {
        return false;
    }

    for (uint32_t i = 0; i < exchange.answer_count; i++) {
        struct dgraft_event next = exchange.answers[i];
        next.now_ns = event->now_ns;
        if (!step(&exchange, &next)) {
            return false;
        }
    }
    return members_in_force(&exchange);
}
