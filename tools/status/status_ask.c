/* Asks the servers for their status, and judges the answers (status_ask.h). */
#include "status_ask.h"

#include <time.h>

#define NS_PER_MS     UINT64_C(1000000)
#define PATIENCE_NS   (3000 * NS_PER_MS) /* for problems that may end within a moment */
#define LOOK_AGAIN_NS (100 * NS_PER_MS)

/* While waiting, a server gets a tenth of the time to answer, within these limits. The last look may end a little late:
 * without time for an answer it would report that nobody answers. */
#define ANSWER_MIN_NS  (1000 * NS_PER_MS)
#define ANSWER_MAX_NS  (5000 * NS_PER_MS)
#define ANSWER_LAST_NS (300 * NS_PER_MS)

static dgraft_time_ns clamp(dgraft_time_ns value, dgraft_time_ns least, dgraft_time_ns most)
{
    return value < least ? least : value > most ? most : value;
}

static json_t *answer_object(const struct kv_ask *ask)
{
    json_t *json = status_parse(ask, JSON_REJECT_DUPLICATES);
    if (!json_is_object(json)) {
        json_decref(json);
        return NULL;
    }
    return json;
}

static void forget(struct status_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        json_decref(view->rows[i].json);
    }
    view->count = 0;
}

/* Returns until when the servers may answer; 0: the client's timeout decides. */
static dgraft_time_ns answer_until_ns(const struct status_looks *looks)
{
    const dgraft_time_ns now_ns = dgraft_client_clock();
    return looks->answer_ns != 0 ? clamp(looks->end_ns, now_ns + ANSWER_LAST_NS, now_ns + looks->answer_ns) : 0;
}

/* Asks the servers from view->count to end - 1 at the same time, and adds a row for each. Returns true if `node` has
 * answered with its own judgement: its row is then the only one, and the others are not waited for. */
static bool ask_servers(struct kv_client *client, unsigned end, dgraft_node_id node, struct status_looks *looks,
                        struct status_view *view)
{
    struct status_round round = {.client = client, .asks = looks->asks, .next = view->count};
    const struct status_row *found = NULL;
    status_round_ask(&round, end, answer_until_ns(looks));
    for (; view->count < end; view->count++) {
        view->rows[view->count] = (struct status_row){.server = dgraft_client_server(client, view->count)};
        status_row_read(&view->rows[view->count]);
    }
    while (round.waiting != 0 && found == NULL) {
        dgraft_client_turn(client, UINT64_MAX);
        for (const struct kv_ask *ask; (ask = status_round_take(&round)) != NULL;) {
            struct status_row *row = &view->rows[ask->server];
            row->json = answer_object(ask);
            row->refused = ask->fate == KV_REFUSED;
            row->foreign = row->json == NULL && ask->foreign;
            status_row_read(row);
            found = node != 0 && row->node == node && status_row_judges_itself(row) ? row : found;
        }
    }
    status_round_end(&round);
    if (found != NULL) {
        const struct status_row only = *found;
        (void)json_incref(only.json);
        forget(view);
        view->rows[view->count++] = only;
    }
    return found != NULL;
}

/* Adds the members that the servers have named, and notes which of the servers asked are at their addresses. */
static void add_members(struct kv_client *client, struct status_view *view)
{
    const struct status_row *best = status_view_best(view);
    size_t place;
    json_t *member;
    if (best == NULL) {
        return;
    }
    json_array_foreach(json_object_get(best->json, "members"), place, member)
    {
        const char *address = status_string(member, "address", NULL);
        const uint32_t id = (uint32_t)json_integer_value(json_object_get(member, "id"));
        const int server =
            address != NULL && place < STATUS_ROWS_MAX ? dgraft_client_member_add(client, id, address) : -1;
        if (server >= 0 && (unsigned)server < view->count) {
            view->rows[server].member_address = address;
        }
    }
}

/* Asks all given servers, the members that they name, and those that these name: the first ones may know old addresses
 * only. */
static void look(struct kv_client *client, unsigned given, dgraft_node_id node, struct status_looks *looks,
                 struct status_view *view)
{
    unsigned end = given;
    view->count = 0;
    do {
        if (ask_servers(client, end, node, looks, view)) {
            return;
        }
        add_members(client, view);
        end = dgraft_client_server_count(client);
    } while (end > view->count);
    status_view_order(view);
}

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = (long)LOOK_AGAIN_NS}, NULL);
}

static void judge(dgraft_node_id node, const struct status_view *first, const struct status_view *now,
                  struct status_judgement *judged)
{
    if (node != 0) {
        status_judge_node(first, now, node, judged);
    } else {
        status_judge(first, now, judged);
    }
}

const struct status_view *status_ask(struct kv_client *client, dgraft_node_id node, struct status_looks *looks,
                                     struct status_judgement *judged)
{
    struct status_judgement before;
    const unsigned given = dgraft_client_server_count(client);
    const dgraft_time_ns end_ns =
        clamp(dgraft_client_clock() + PATIENCE_NS, 0, looks->answer_ns != 0 ? looks->end_ns : UINT64_MAX);
    look(client, given, node, looks, &looks->first);
    judge(node, &looks->first, &looks->first, judged);
    /* A probe is not kept waiting for a node that has judged itself. */
    if (node != 0 ? !judged->passing : status_is_stable(NULL, judged)) {
        return &looks->first;
    }
    do {
        before = *judged;
        forget(&looks->last);
        pause_briefly();
        look(client, given, node, looks, &looks->last);
        judge(node, &looks->first, &looks->last, judged);
    } while (!status_is_stable(&before, judged) && dgraft_client_clock() < end_ns);
    return &looks->last;
}

const struct status_view *status_await(struct kv_client *client, dgraft_node_id node, dgraft_time_ns end_ns,
                                       struct status_looks *looks, struct status_judgement *judged)
{
    const dgraft_time_ns now_ns = dgraft_client_clock();
    looks->answer_ns = clamp(end_ns > now_ns ? (end_ns - now_ns) / 10 : 0, ANSWER_MIN_NS, ANSWER_MAX_NS);
    looks->end_ns = end_ns;
    const struct status_view *view = status_ask(client, node, looks, judged);
    while (!judged->healthy && dgraft_client_clock() < end_ns) {
        status_looks_clear(looks);
        pause_briefly();
        view = status_ask(client, node, looks, judged);
    }
    looks->answer_ns = 0;
    return view;
}

void status_looks_clear(struct status_looks *looks)
{
    forget(&looks->first);
    forget(&looks->last);
}
