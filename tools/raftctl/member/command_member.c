/* raftctl member: adds, removes, moves, promotes and demotes members, and lists them. */
#include "client_options.h"
#include "commands.h"
#include "member_view.h"

#include <cli_escape.h>
#include <cli_number.h>
#include <dgraft/node.h>
#include <dgraft/record.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct arguments {
    struct client_options client;
    const char *verb;
    const char *what;
    const char *directory; /* of a stopped node, which learns that members have moved */
    bool learner;
    bool no_wait;
    bool force;
    dgraft_time_ns patience_ns; /* how long a node that becomes a voter may stand still */
};

#define TIMEOUT_SECONDS 10.0
#define PATIENCE_NS     UINT64_C(30000000000)

struct change {
    uint32_t kind; /* enum dgraft_change_kind */
    uint64_t node;
    uint64_t store;
    const char *address; /* "" except for add and move */
    bool answers;        /* the node answers at this address */
    bool apart;          /* it serves clients at another address, so this one cannot be asked */
};

static const struct argp_option options[] = {
    {"learner", 'l', NULL, 0, "add: it only receives, and does not become a voter by itself", 0},
    {"no-wait", 'w', NULL, 0, "add, promote: do not wait until it has caught up and votes", 0},
    {"force", 'f', NULL, 0,
     "remove, demote: go on although the voters that answer and keep up are no majority without this one. Nothing can "
     "be written until others do",
     0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case 'l':
        arguments->learner = true;
        return 0;
    case 'w':
        arguments->no_wait = true;
        return 0;
    case 'f':
        arguments->force = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->verb == NULL) {
            arguments->verb = argument;
        } else if (arguments->what == NULL) {
            arguments->what = argument;
        } else if (strcmp(arguments->verb, "move") == 0 && arguments->directory == NULL) {
            arguments->directory = arguments->what;
            arguments->what = argument;
            arguments->client.offline = true;
        } else {
            argp_error(state, "one member at a time");
        }
        return 0;
    case ARGP_KEY_END:
        if (arguments->verb == NULL) {
            argp_error(state, "what is to be done? add, remove, move, promote, demote or list");
        } else if (arguments->force && strcmp(arguments->verb, "remove") != 0 &&
                   strcmp(arguments->verb, "demote") != 0) {
            argp_error(state, "--force is for remove and demote");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Returns the kind of change for a verb; 0: unknown. */
static uint32_t kind_of(const struct arguments *arguments)
{
    if (strcmp(arguments->verb, "add") == 0) {
        return arguments->learner ? DGRAFT_CHANGE_ADD_LEARNER : DGRAFT_CHANGE_ADD_VOTER;
    }
    if (strcmp(arguments->verb, "promote") == 0) {
        return DGRAFT_CHANGE_PROMOTE;
    }
    if (strcmp(arguments->verb, "demote") == 0) {
        return DGRAFT_CHANGE_DEMOTE;
    }
    if (strcmp(arguments->verb, "move") == 0) {
        return DGRAFT_CHANGE_MOVE;
    }
    return strcmp(arguments->verb, "remove") == 0 ? DGRAFT_CHANGE_REMOVE : 0;
}

/* Parses "N" or, for add and move, "N=HOST:PORT". Returns the address, or "" for the other verbs; NULL after an error
 * message. */
static const char *parse_member(const char *program, const struct arguments *arguments, uint64_t *node)
{
    const bool at = strcmp(arguments->verb, "add") == 0 || strcmp(arguments->verb, "move") == 0;
    char number[24] = "";
    const char *what = arguments->what != NULL ? arguments->what : "";
    const char *equals = strchr(what, '=');
    const size_t digits = equals != NULL ? (size_t)(equals - what) : strlen(what);
    if (digits < sizeof(number)) {
        (void)snprintf(number, sizeof(number), "%.*s", (int)digits, what);
    }
    if ((equals != NULL) != at || !cli_number(number, 1, DGRAFT_NODE_ID_MAX, node)) {
        (void)fprintf(stderr, "%s: %s wants %s, with a node's number from 1 to %u\n", program, arguments->verb,
                      at ? "N=HOST:PORT" : "N", DGRAFT_NODE_ID_MAX);
        return NULL;
    }
    return at ? equals + 1 : "";
}

static bool is_ipc(const char *address)
{
    return strncmp(address, "ipc://", 6) == 0;
}

/* Prints how to start a new member at whose address nothing answers. */
static void complain_silent(const char *program, const char *key_file, const struct change *change)
{
    char shown[DGRAFT_ADDRESS_TEXT_BYTES];
    char key[1024 + 8];
    (void)cli_escape_text(change->address, shown, sizeof(shown));
    (void)fprintf(stderr,
                  "%s: no raftd answers at %s; make its directory with `raftctl format DIR --node %" PRIu64
                  " --join SERVERS`, and start it with `raftd DIR --listen %s%s%s`. If it has --listen-clients, add "
                  "that address to --servers\n",
                  program, shown, change->node, shown,
                  is_ipc(change->address) ? " --carrier bus --listen-clients HOST:PORT" : "",
                  client_raftd_key(key_file, key, sizeof(key)));
}

/* Checks which node answers at a member's future address. Returns false after an error message if it is another node,
 * or if the member is new and nothing answers there. */
static bool meet(const char *program, struct kv_client *client, const char *key_file, struct change *change)
{
    char shown[DGRAFT_ADDRESS_TEXT_BYTES];
    struct member_view cluster;
    struct member_view there;
    char why[KV_WHY_BYTES] = "";
    const uint64_t node = change->node;
    const bool moves = change->kind == DGRAFT_CHANGE_MOVE;
    (void)cli_escape_text(change->address, shown, sizeof(shown));
    change->answers = member_view_ask_at(change->address, key_file, &there, why, sizeof(why));
    change->apart = !change->answers && member_view_of_node(client, node, &there) && there.clients_apart;
    if (!change->answers && moves) {
        return true; /* it may be down, and its name unknown until it runs */
    }
    if (why[0] != '\0' && !is_ipc(change->address)) {
        char escaped[2 * KV_WHY_BYTES];
        (void)fprintf(stderr, "%s: %s\n", program, cli_escape_text(why, escaped, sizeof(escaped)));
        return false;
    }
    if (!change->answers && !change->apart) {
        complain_silent(program, key_file, change);
        return false;
    }
    if (change->answers) { /* the leader itself may have moved there, where the other members do not know it */
        (void)kv_client_server_add(client, change->address);
    }
    const bool led = member_view_of_leader(client, 0, &cluster);
    if (there.node != node) {
        (void)fprintf(stderr, "%s: at %s is node %" PRIu64 ", not node %" PRIu64 "\n", program, shown, there.node,
                      node);
    } else if (!moves && change->answers && there.clients_apart) {
        (void)fprintf(stderr, "%s: at %s node %" PRIu64 " serves only clients: give the address of its --listen\n",
                      program, shown, node);
    } else if (led && strcmp(there.cluster_id, cluster.cluster_id) != 0) {
        (void)fprintf(stderr, "%s: node %" PRIu64 " at %s belongs to another cluster, %s%s\n", program, node, shown,
                      there.cluster_id,
                      moves ? "" : "; keep its directory, and make a new one with `raftctl format --join`");
    } else if (led && moves && there.generation == 0 && cluster.stores[node - 1] != 0 &&
               cluster.stores[node - 1] != strtoull(there.store, NULL, 16)) {
        (void)fprintf(stderr,
                      "%s: the disk at %s is not that of node %" PRIu64
                      "; stop it, keep its directory, and start a copy of the node's "
                      "directory there, or one made with `raftctl format DIR --node %" PRIu64 " --replace SERVERS`\n",
                      program, shown, node, node);
    } else {
        change->store = moves ? 0 : strtoull(there.store, NULL, 16);
        return true;
    }
    return false;
}

/* Writes a request that is valid only for the leader's present members. Returns its size. */
static uint32_t encode(const struct change *change, const struct member_view *leader, bool force, uint8_t *out)
{
    const size_t address_bytes = strlen(change->address);
    uint8_t *tail = out + KV_CHANGE_HEAD_BYTES + address_bytes;
    dgraft_put_u32(out, change->kind);
    dgraft_put_u32(out + 4, (uint32_t)change->node);
    dgraft_put_u64(out + 8, change->store);
    memcpy(out + KV_CHANGE_HEAD_BYTES, change->address, address_bytes);
    if (leader->membership == 0) { /* an older server */
        return (uint32_t)(KV_CHANGE_HEAD_BYTES + address_bytes);
    }
    memset(tail, 0, KV_CHANGE_TAIL_BYTES);
    tail[1] = force ? KV_CHANGE_FORCE : 0;
    dgraft_put_u32(tail + 4, leader->membership_checksum);
    dgraft_put_u64(tail + 8, leader->membership);
    return (uint32_t)(KV_CHANGE_HEAD_BYTES + address_bytes + KV_CHANGE_TAIL_BYTES);
}

/* Asks the leader whether a refused change is in force already, for instance because the answer to an earlier request
 * was lost. A request that is meant for other members changes nothing, and the leader answers OK if they are as
 * requested. A node that is no member may also be a mistyped number, so `remove` fails. */
static bool is_in_force(struct kv_client *client, const struct change *change, const struct member_view *leader)
{
    uint8_t payload[KV_CHANGE_HEAD_BYTES + DGRAFT_ADDRESS_TEXT_BYTES + KV_CHANGE_TAIL_BYTES];
    struct member_view other = *leader;
    if (change->kind == DGRAFT_CHANGE_REMOVE || leader->membership == 0) {
        return false;
    }
    other.membership_checksum ^= 1;
    struct kv_ask ask = {.kind = KV_CHANGE,
                         .payload = payload,
                         .payload_bytes = encode(change, &other, false, payload),
                         .server = KV_LEADER};
    kv_client_call(client, &ask);
    kv_ask_clear(&ask);
    return ask.fate == KV_DONE;
}

/* Requests a change, and repeats the request if the members changed before it arrived. Returns the exit code. *already:
 * the change was in force before. */
static int ask_change(const char *program, struct kv_client *client, const struct arguments *arguments,
                      const struct change *change, bool *already)
{
    uint8_t payload[KV_CHANGE_HEAD_BYTES + DGRAFT_ADDRESS_TEXT_BYTES + KV_CHANGE_TAIL_BYTES];
    const dgraft_time_ns deadline = kv_clock() + (dgraft_time_ns)(arguments->client.timeout_seconds * 1e9);
    bool unnamed = false;
    for (;;) {
        struct member_view leader;
        if (!member_view_of_leader(client, deadline, &leader)) {
            return member_view_no_leader(program, client);
        }
        leader.membership = unnamed ? 0 : leader.membership;
        struct kv_ask ask = {.kind = KV_CHANGE,
                             .payload = payload,
                             .payload_bytes = encode(change, &leader, arguments->force, payload),
                             .server = KV_LEADER};
        kv_client_call(client, &ask);
        if (kv_clock() < deadline && member_view_ask_again(&ask, &unnamed)) {
            continue;
        }
        if (ask.fate == KV_REFUSED && ask.leader == 0 && change->kind == DGRAFT_CHANGE_MOVE) {
            (void)snprintf(ask.why, sizeof(ask.why),
                           "node %" PRIu64 ", which leads, is of a version that moves no members: update it first",
                           leader.node);
        }
        *already = ask.fate == KV_REFUSED && ask.leader != 0 && is_in_force(client, change, &leader);
        const int exit_code = ask.fate == KV_DONE || *already ? EXIT_SUCCESS : client_failed(program, &ask);
        kv_ask_clear(&ask);
        return exit_code;
    }
}

static int change(const char *program, struct kv_client *client, const struct arguments *arguments)
{
    struct change change = {.kind = kind_of(arguments)};
    change.address = parse_member(program, arguments, &change.node);
    if (change.address == NULL) {
        return EXIT_MISUSE;
    }
    struct dgraft_members parsed;
    char why[KV_WHY_BYTES] = "";
    if (dgraft_address_check(change.address, why, sizeof(why)) != DGRAFT_OK ||
        (change.kind == DGRAFT_CHANGE_MOVE &&
         dgraft_members_parse(arguments->what, &parsed, why, sizeof(why)) != DGRAFT_OK)) {
        (void)fprintf(stderr, "%s: %s\n", program, why);
        return EXIT_MISUSE;
    }
    if (strlen(change.address) >= DGRAFT_ADDRESS_TEXT_BYTES) {
        (void)fprintf(stderr, "%s: an address has at most %u characters\n", program, DGRAFT_ADDRESS_TEXT_BYTES - 1);
        return EXIT_MISUSE;
    }
    if (change.address[0] != '\0' && !meet(program, client, arguments->client.key_file, &change)) {
        return EXIT_FAILURE;
    }
    bool already = false;
    const int exit_code = ask_change(program, client, arguments, &change, &already);
    if (exit_code != EXIT_SUCCESS) {
        return exit_code;
    }
    const uint32_t kind = change.kind;
    const uint64_t node = change.node;
    const bool votes = kind == DGRAFT_CHANGE_ADD_VOTER || kind == DGRAFT_CHANGE_PROMOTE;
    if (kind == DGRAFT_CHANGE_MOVE) {
        (void)printf("node %" PRIu64 "'s address is %s%s\n", node, change.address,
                     change.answers ? ""
                     : change.apart ? "; start it there, unless it is there already"
                                    : "; it does not answer there yet: start it there");
        return EXIT_SUCCESS;
    }
    if (already) {
        (void)printf("nothing to change: node %" PRIu64 " is such a member already\n", node);
    }
    if (votes && !arguments->no_wait) {
        return member_view_wait(program, client, node, arguments->patience_ns);
    }
    if (already) {
        return EXIT_SUCCESS;
    }
    (void)printf("node %" PRIu64 " %s\n", node,
                 kind == DGRAFT_CHANGE_REMOVE   ? "is removed; its raftd can be stopped"
                 : kind == DGRAFT_CHANGE_DEMOTE ? "is a learner now"
                 : votes                        ? "is a learner, and becomes a voter when it has caught up"
                                                : "is added as a learner");
    return EXIT_SUCCESS;
}

/* Changes the addresses of members in the directory of a stopped node. */
static int move_in_directory(const char *program, const struct arguments *arguments)
{
    struct dgraft_members members;
    struct dgraft_why why = {.text = ""};
    char escaped[2 * sizeof(why.text)];
    const enum dgraft_status status = dgraft_node_move(arguments->directory, arguments->what, &members, &why);
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "%s: %s\n", program, cli_escape_text(why.text, escaped, sizeof(escaped)));
        return status == DGRAFT_STATUS_CONFIG ? EXIT_MISUSE : EXIT_FAILURE;
    }
    for (uint32_t i = 0; i < members.count; i++) {
        (void)printf("%4u  %s\n", members.items[i].id, members.items[i].address);
    }
    (void)printf("next: the same for the directories of the other members, then start them\n");
    return EXIT_SUCCESS;
}

int command_member(int argc, char **argv)
{
    static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {
        options,
        parse,
        "list\nadd N=HOST:PORT\nremove N\nmove N=HOST:PORT\nmove DIR N=HOST:PORT,...\npromote N\ndemote N",
        "Changes the members of a running cluster, one at a time, or lists them.\vA node that is added receives the "
        "log as a learner first, and becomes a voter by itself when it has caught up. `add` and `promote` wait for "
        "that, until it has not come "
        "further for 30 seconds, or for --timeout. Before that, make its directory "
        "with `raftctl format DIR --node N --join SERVERS` and start it with `raftd DIR --listen HOST:PORT`, and with "
        "--key CLUSTERKEY if the cluster has a key. For a "
        "member whose disk was lost, make a new directory with `raftctl format DIR --node N --replace "
        "SERVERS`.\n`move` gives a member another address, also before it is there. If the nodes cannot find each "
        "other any more, because all have moved, stop them and tell each directory: `move DIR "
        "1=HOST:PORT,2=HOST:PORT`. The data stays.\nExit code: 0 done, 1 refused or not known whether it was done, 2 "
        "misuse.",
        children,
        NULL,
        NULL};
    struct arguments arguments = {.patience_ns = PATIENCE_NS};
    int exit_code = EXIT_SUCCESS;
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    if (arguments.client.timeout_seconds > 0) {
        arguments.patience_ns = (dgraft_time_ns)(arguments.client.timeout_seconds * 1e9);
    } else {
        arguments.client.timeout_seconds = TIMEOUT_SECONDS; /* it was not given */
    }
    const bool list = strcmp(arguments.verb, "list") == 0;
    if (!list && kind_of(&arguments) == 0) {
        char escaped[64];
        (void)fprintf(stderr, "%s: there is no '%s'; add, remove, move, promote, demote or list\n", argv[0],
                      cli_escape_text(arguments.verb, escaped, sizeof(escaped)));
        return EXIT_MISUSE;
    }
    if (list && arguments.what != NULL) {
        char escaped[64];
        (void)fprintf(stderr, "%s: note: list shows all members: '%s' is ignored\n", argv[0],
                      cli_escape_text(arguments.what, escaped, sizeof(escaped)));
    }
    if (arguments.directory != NULL) {
        return move_in_directory(argv[0], &arguments);
    }
    struct kv_client *client = client_open(argv[0], &arguments.client, &exit_code);
    if (client == NULL) {
        return exit_code;
    }
    exit_code = list ? member_view_list(argv[0], client) : change(argv[0], client, &arguments);
    kv_client_close(client);
    return exit_code;
}
