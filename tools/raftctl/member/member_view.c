/* Asks servers about the members and the leader (member_view.h). */
#include "member_view.h"

#include "client_options.h"

#include <cli_escape.h>
#include <cli_standard.h>
#include <dgraft/membership.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define MOMENT_NS     UINT64_C(2000000000) /* for a node that may not exist */
#define ROUND_NS      UINT64_C(2000000000) /* for the leader to answer */
#define ELECTION_NS   UINT64_C(3000000000) /* for an election */
#define LOOK_EVERY_NS UINT64_C(200000000)
#define SAY_EVERY_NS  UINT64_C(1000000000)

static uint64_t number(const json_t *object, const char *name)
{
    const json_int_t value = json_integer_value(json_object_get(object, name));
    return value > 0 ? (uint64_t)value : 0;
}

static const char *string(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : "";
}

static const json_t *member_of(const json_t *json, uint64_t node)
{
    const json_t *member;
    size_t place;
    json_array_foreach(json_object_get(json, "members"), place, member)
    {
        if (number(member, "id") == node) {
            return member;
        }
    }
    return NULL;
}

static void fill(const json_t *json, struct member_view *view)
{
    const json_t *membership = json_object_get(json, "membership");
    const json_t *start = json_object_get(json_object_get(json, "since"), "start_ms");
    const json_t *member;
    size_t place;
    *view = (struct member_view){.node = number(json, "node"),
                                 .leader = number(json, "leader"),
                                 .term = number(json, "term"),
                                 .applied = number(json, "applied"),
                                 .snapshot = number(json_object_get(json, "snapshots"), "index"),
                                 .generation = number(json, "generation"),
                                 .clients_apart = json_is_true(json_object_get(json, "clients_apart")),
                                 .runs_ms = json_is_integer(start) ? (uint64_t)json_integer_value(start) : UINT64_MAX,
                                 .transfers = number(json_object_get(json, "requests"), "transfers"),
                                 .membership = number(membership, "index"),
                                 .membership_checksum = (uint32_t)number(membership, "checksum")};
    json_array_foreach(json_object_get(json, "members"), place, member)
    {
        const uint64_t id = number(member, "id");
        if (id >= 1 && id <= DGRAFT_NODE_ID_MAX) {
            view->members |= UINT64_C(1) << (id - 1);
            view->stores[id - 1] = strtoull(string(member, "store"), NULL, 16);
        }
    }
    (void)snprintf(view->cluster, sizeof(view->cluster), "%s", string(json, "cluster"));
    (void)snprintf(view->cluster_id, sizeof(view->cluster_id), "%s", string(json, "cluster_id"));
    (void)snprintf(view->store, sizeof(view->store), "%s", string(json, "store"));
}

static json_t *answer_json(const struct kv_ask *ask)
{
    if (ask->fate != KV_DONE || ask->answer_bytes == 0) {
        return NULL;
    }
    return json_loadb((const char *)ask->answer, ask->answer_bytes, JSON_REJECT_DUPLICATES, NULL);
}

/* Parses a status and releases it. Returns false if no status arrived. */
static bool take_view(json_t *json, struct member_view *view)
{
    if (json == NULL) {
        return false;
    }
    fill(json, view);
    json_decref(json);
    return true;
}

bool member_view_read(const struct kv_ask *ask, struct member_view *view)
{
    return take_view(answer_json(ask), view);
}

bool member_view_ask(struct kv_client *client, int place, struct member_view *view)
{
    struct kv_ask ask = {.kind = KV_STATUS, .server = place};
    kv_client_call(client, &ask);
    const bool answered = member_view_read(&ask, view);
    kv_ask_clear(&ask);
    return answered;
}

bool member_view_ask_at(const char *address, const char *key_file, struct member_view *view, char *why,
                        size_t why_bytes)
{
    struct kv_client *door = NULL; /* a client of its own, with a shorter timeout */
    why[0] = '\0';
    if (kv_client_open(address, key_file, MOMENT_NS, &door, why, why_bytes) != DGRAFT_OK) {
        return false;
    }
    const bool answers = member_view_ask(door, 0, view);
    kv_client_close(door);
    return answers;
}

/* Returns the status in an answer if its server is the node; 0: if it leads. Otherwise notes the leader that the answer
 * names. */
static json_t *take_if(struct kv_client *client, struct kv_ask *ask, uint64_t node)
{
    json_t *json = answer_json(ask);
    const uint64_t leader = number(json, "leader");
    const json_t *member;
    size_t nth;
    kv_ask_clear(ask);
    if (number(json, "node") != 0 && number(json, "node") == (node != 0 ? node : leader)) {
        return json;
    }
    json_array_foreach(json_object_get(json, "members"), nth, member)
    {
        if (leader != 0 && number(member, "id") == leader) {
            (void)kv_client_server_add(client, string(member, "address"));
        }
    }
    json_decref(json);
    return NULL;
}

/* Returns the status of a node, or (0) of the leader; NULL if no server is that one. All servers are asked at once, so
 * that silent ones cause no delay. */
static json_t *node_json(struct kv_client *client, uint64_t node)
{
    static struct kv_ask asks[KV_SERVERS_MAX];
    const dgraft_time_ns end_ns = kv_clock() + ROUND_NS;
    json_t *found = NULL;
    unsigned begun = 0;
    unsigned read = 0;
    while (found == NULL && kv_clock() < end_ns) {
        for (; begun < kv_client_server_count(client); begun++) {
            asks[begun] = (struct kv_ask){.kind = KV_STATUS, .server = (int)begun};
            (void)kv_client_begin(client, &asks[begun]); /* no other request is under way */
        }
        if (read == begun) {
            break;
        }
        kv_client_turn(client, end_ns - kv_clock());
        for (unsigned i = 0; i < begun && found == NULL; i++) {
            if (asks[i].kind != 0 && asks[i].fate != KV_UNDER_WAY) {
                found = take_if(client, &asks[i], node);
                asks[i].kind = 0; /* it was read */
                read++;
            }
        }
    }
    for (unsigned i = 0; i < begun; i++) {
        kv_client_drop(client, &asks[i]);
        kv_ask_clear(&asks[i]);
    }
    return found;
}

/* Repeats this until the deadline, because an election may be under way. */
static json_t *await_leader(struct kv_client *client, dgraft_time_ns deadline_ns)
{
    const struct timespec pause = {.tv_nsec = (long)LOOK_EVERY_NS};
    json_t *json = node_json(client, 0);
    while (json == NULL && kv_clock() < deadline_ns) {
        (void)nanosleep(&pause, NULL);
        json = node_json(client, 0);
    }
    return json;
}

bool member_view_of_leader(struct kv_client *client, dgraft_time_ns deadline_ns, struct member_view *view)
{
    return take_view(await_leader(client, deadline_ns), view);
}

bool member_view_of_node(struct kv_client *client, uint64_t node, struct member_view *view)
{
    return take_view(node_json(client, node), view);
}

bool member_view_ask_again(const struct kv_ask *ask, bool *unnamed)
{
    /* A server that understands a request and refuses it names the leader. */
    const bool not_understood = ask->fate == KV_REFUSED && ask->index == 0 && ask->leader == 0 && !*unnamed;
    *unnamed = *unnamed || not_understood;
    return not_understood || (ask->fate == KV_REFUSED && ask->index != 0);
}

/* Returns whether the leader continues to hear the node. A node that has just stopped counts as reachable for an
 * election timeout. */
static bool still_heard(struct kv_client *client, uint64_t node)
{
    const struct timespec pause = {.tv_nsec = (long)LOOK_EVERY_NS};
    const dgraft_time_ns deadline_ns = kv_clock() + ELECTION_NS;
    bool heard = true;
    while (heard && kv_clock() < deadline_ns) {
        json_t *json = await_leader(client, deadline_ns);
        heard = json_is_true(json_object_get(member_of(json, node), "reachable"));
        json_decref(json);
        if (heard) {
            (void)nanosleep(&pause, NULL);
        }
    }
    return heard;
}

const char *member_view_lost(struct kv_client *client, const char *key_file, uint64_t node, struct member_view *leader,
                             char *address, size_t address_bytes)
{
    static const char runs[] = "is running: check with `raftctl status` that the other nodes have its data before you "
                               "stop it and replace its disk";
    json_t *json = await_leader(client, kv_clock() + ELECTION_NS);
    const json_t *member = member_of(json, node);
    const bool known = member != NULL;
    struct member_view view;
    char why[KV_WHY_BYTES];
    if (json == NULL) {
        return "cannot get a new disk now, because no leader answers: see `raftctl status`";
    }
    fill(json, leader);
    dgraft_address_normalize(string(member, "address"), address, address_bytes);
    json_decref(json);
    if (!known) {
        return "is not a member of this cluster: check --node, or use --join for a new member";
    }
    const bool answers = member_view_ask_at(address, key_file, &view, why, sizeof(why)) && view.node == node;
    return answers || still_heard(client, node) ? runs : NULL;
}

int member_view_no_leader(const char *program, const struct kv_client *client)
{
    (void)fprintf(stderr, "%s: %s%s\n", program, kv_client_heard(client) ? "" : "no answer: ",
                  kv_client_heard(client) ? "there is no leader, or none that can be reached; see `raftctl status`"
                                          : kv_client_silence(client));
    return EXIT_FAILURE;
}

/* Writes a number with commas between groups of three digits. */
static const char *grouped(uint64_t value, char *text, size_t text_bytes)
{
    char plain[24];
    const int digits = snprintf(plain, sizeof(plain), "%" PRIu64, value);
    size_t used = 0;
    for (int i = 0; i < digits && used + 2 < text_bytes; i++) {
        if (i > 0 && (digits - i) % 3 == 0) {
            text[used++] = ',';
        }
        text[used++] = plain[i];
    }
    text[used] = '\0';
    return text;
}

static void print_member(const json_t *member, uint64_t leader, uint64_t last)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    char match[32];
    const bool foreign = json_is_string(json_object_get(member, "foreign_store"));
    (void)printf("%4" PRIu64 "  %-24s %-9s", number(member, "id"),
                 cli_escape_text(string(member, "address"), address, sizeof(address)), string(member, "role"));
    if (number(member, "id") == leader) {
        (void)printf(" leads");
    } else if (number(member, "match") < last) {
        (void)printf(" %s entries behind", grouped(last - number(member, "match"), match, sizeof(match)));
    }
    if (json_is_true(json_object_get(member, "promote"))) {
        (void)printf(" becomes a voter when it has caught up");
    }
    if (json_is_false(json_object_get(member, "reachable"))) {
        (void)printf(" unreachable");
    }
    if (json_is_true(json_object_get(member, "recovering"))) {
        (void)printf(" RECOVERING: the leader takes it up again by itself\n");
    } else {
        (void)printf("%s\n", foreign ? " ANOTHER DISK speaks for it: see `raftctl status`" : "");
    }
}

int member_view_list(const char *program, struct kv_client *client)
{
    json_t *json = await_leader(client, kv_clock() + ELECTION_NS);
    const json_t *member;
    size_t place;
    if (json == NULL) {
        return member_view_no_leader(program, client);
    }
    (void)printf("%4s  %-24s %s\n", "node", "address", "role");
    json_array_foreach(json_object_get(json, "members"), place, member)
    {
        print_member(member, number(json, "leader"), number(json, "last"));
    }
    if (json_is_true(json_object_get(json, "joint"))) {
        (void)printf("the voters are changing: a majority of the old and one of the new ones must agree for now\n");
    }
    json_decref(json);
    return cli_standard_written() ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* The progress of the node that is waited for. */
struct wait {
    uint64_t match;
    uint64_t snapshot_bytes;
    dgraft_time_ns progress_ns;
    dgraft_time_ns said_ns;
    char said[96];
};

/* Prints the node's progress, at most once a second, and only if there is any. Returns how long there has been none. */
static dgraft_time_ns say_progress(struct wait *wait, uint64_t node, const struct wait *seen, uint64_t last)
{
    char text[sizeof(wait->said)];
    const dgraft_time_ns now = kv_clock();
    char have[32];
    char all[32];
    if (seen->match != wait->match || seen->snapshot_bytes != wait->snapshot_bytes || wait->progress_ns == 0) {
        wait->match = seen->match;
        wait->snapshot_bytes = seen->snapshot_bytes;
        wait->progress_ns = now;
    }
    if (seen->snapshot_bytes != 0) {
        (void)snprintf(text, sizeof(text), "%s bytes of a snapshot", grouped(seen->snapshot_bytes, have, sizeof(have)));
    } else {
        (void)snprintf(text, sizeof(text), "%s of %s", grouped(seen->match, have, sizeof(have)),
                       grouped(last, all, sizeof(all)));
    }
    if ((wait->said_ns == 0 || now - wait->said_ns >= SAY_EVERY_NS) && strcmp(text, wait->said) != 0) {
        wait->said_ns = now;
        memcpy(wait->said, text, sizeof(text));
        (void)fprintf(stderr, "node %" PRIu64 " is catching up: %s\n", node, text);
    }
    return now - wait->progress_ns;
}

int member_view_wait(const char *program, struct kv_client *client, uint64_t node, dgraft_time_ns patience_ns)
{
    struct wait wait = {.match = 0};
    const struct timespec pause = {.tv_nsec = (long)LOOK_EVERY_NS};
    for (;;) {
        json_t *json = await_leader(client, kv_clock() + patience_ns);
        const json_t *member = member_of(json, node);
        const uint64_t last = number(json, "last");
        const struct wait seen = {.match = number(member, "match"), .snapshot_bytes = number(member, "snapshot_bytes")};
        const bool led = json != NULL;
        const bool votes = strcmp(string(member, "role"), "voter") == 0;
        const bool joint = json_is_true(json_object_get(json, "joint"));
        const bool gone = member == NULL;
        json_decref(json);
        if (votes && !joint) {
            (void)printf("node %" PRIu64 " is a voter\n", node);
            return EXIT_SUCCESS;
        }
        if (!led) {
            return member_view_no_leader(program, client);
        }
        if (gone) {
            (void)fprintf(stderr, "%s: somebody removed node %" PRIu64 " again\n", program, node);
            return EXIT_FAILURE;
        }
        if (say_progress(&wait, node, &seen, last) >= patience_ns) {
            (void)fprintf(stderr,
                          "%s: node %" PRIu64
                          " has not come further for %g seconds; it becomes a voter by itself when it "
                          "has caught up. See `raftctl status`\n",
                          program, node, (double)patience_ns / 1e9);
            return EXIT_FAILURE;
        }
        (void)nanosleep(&pause, NULL);
    }
}
