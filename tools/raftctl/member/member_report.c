/* Prints the list of members, and the progress of a member that catches up (member_report.h). */
#include "member_report.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_standard.h"
#include "tools/raftctl/common/json_output.h"
#include "wire/posix/time_units.h"

#include <dgraft/membership.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PRINT_EVERY_NS NS_PER_S
#define ANSWER_NS      NS_PER_S /* for the node that is waited for */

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
    char role[32];
    const bool foreign = json_is_string(json_object_get(member, "foreign_store"));

    (void)printf("%4" PRIu64 "  %-24s %-9s", status_number(member, "id"),
                 cli_escape_text(status_string(member, "address", ""), address, sizeof(address)),
                 cli_escape_text(status_string(member, "role", ""), role, sizeof(role)));
    if (status_number(member, "id") == leader) {
        (void)printf(" leads");
    } else if (status_number(member, "match") < last) {
        (void)printf(" %s entries behind", grouped(last - status_number(member, "match"), match, sizeof(match)));
    }
    if (status_flag(member, "promote")) {
        (void)printf(" becomes a voter when it has caught up");
    }
    if (json_is_false(json_object_get(member, "reachable"))) {
        (void)printf(" unreachable");
    }
    if (status_flag(member, "recovering")) {
        (void)printf(" RECOVERING: the leader adds it again by itself\n");
    } else {
        (void)printf("%s\n", foreign ? " ANOTHER DISK speaks for it: see `raftctl status`" : "");
    }
}

static void print_table(const json_t *json)
{
    const json_t *member;
    size_t index;
    (void)printf("%4s  %-24s %s\n", "node", "address", "role");
    json_array_foreach(json_object_get(json, "members"), index, member)
    {
        print_member(member, status_number(json, "leader"), status_number(json, "last"));
    }
    if (status_flag(json, "joint")) {
        (void)printf("the voters are changing: a majority of the old and one of the new ones must agree for now\n");
    }
}

static void print_json(const json_t *json)
{
    output_print(stdout,
                 json_pack("{so so sb sO?}", "leader", output_number(status_number(json, "leader")), "last",
                           output_number(status_number(json, "last")), "joint", status_flag(json, "joint"), "members",
                           json_object_get(json, "members")),
                 OUTPUT_LINE);
}

int member_report_list(const char *program, struct client_engine *client, enum member_list_form form)
{
    json_t *json = member_view_present_leader_json(client);
    if (json == NULL) {
        return member_view_no_leader(program, client);
    }
    (form == MEMBER_LIST_JSON ? print_json : print_table)(json);
    json_decref(json);
    return cli_standard_written() ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* The wait for one node. */
struct wait {
    const char *program;
    struct client_engine *client;
    struct member_max_wait max_wait;
    struct member_progress progress;
    bool has_address; /* the client was given the address of the node */
    dgraft_time_ns said_ns;
    char said[128];
};

static const char *activity_text(enum member_activity activity)
{
    switch (activity) {
    case MEMBER_UNREACHABLE:
        return "the leader does not reach it";
    case MEMBER_UNKNOWN:
        return "it answers the leader but not this command, so it may still be working (is it in --servers?)";
    case MEMBER_FAILING:
        return "it fails to store or load a snapshot, or keeps restarting (see its log)";
    case MEMBER_VERIFYING:
        return "it is verifying and loading the snapshot";
    case MEMBER_BUSY:
        return "it is waiting for its program or its disk";
    case MEMBER_LEADER_BUSY:
        return "the leader is waiting for its program or its disk";
    case MEMBER_IDLE:
        break;
    }
    return "it is running";
}

/* Prints the node's progress, at most once a second, and only if there is news. */
static void print_progress(struct wait *wait, uint64_t last, dgraft_time_ns now_ns)
{
    const struct member_progress *progress = &wait->progress;
    char text[sizeof(wait->said)];
    char have[32];
    char all[32];
    if (progress->worked_ns == now_ns && progress->moved_ns != now_ns) {
        (void)snprintf(text, sizeof(text), "%s", activity_text(progress->activity));
    } else if (progress->snapshot_bytes != 0) {
        (void)snprintf(text, sizeof(text), "%s bytes of a snapshot",
                       grouped(progress->snapshot_bytes, have, sizeof(have)));
    } else {
        (void)snprintf(text, sizeof(text), "%s of %s", grouped(progress->match, have, sizeof(have)),
                       grouped(last, all, sizeof(all)));
    }
    if ((wait->said_ns == 0 || now_ns - wait->said_ns >= PRINT_EVERY_NS) && strcmp(text, wait->said) != 0) {
        wait->said_ns = now_ns;
        memcpy(wait->said, text, sizeof(text));
        (void)fprintf(stderr, "node %" PRIu64 " is catching up: %s\n", progress->node, text);
    }
}

/* `status` is that of the node that causes the delay, or NULL. */
static void print_standstill(const struct wait *wait, const json_t *status, dgraft_time_ns waited_ns)
{
    char escaped[2 * CLIENT_WHY_BYTES];
    const char *why = status_string(status, "unhealthy_why", NULL);
    if (why != NULL) {
        (void)fprintf(stderr, "node %" PRIu64 " reports: %s\n", status_number(status, "node"),
                      cli_escape_text(why, escaped, sizeof(escaped)));
    }

    (void)fprintf(stderr,
                  "%s: node %" PRIu64 " has not come further for %g seconds; %s. It becomes a voter by itself when it "
                  "has caught up. See `raftctl status`\n",
                  wait->program, wait->progress.node, (double)waited_ns / 1e9,
                  why != NULL && wait->progress.activity == MEMBER_IDLE ? "its report is above"
                                                                        : activity_text(wait->progress.activity));
}

/* Adds the node to the client's servers, unless its listed address is only for members. */
static void add_address(struct wait *wait, const json_t *leader)
{
    const json_t *member = status_member_of(leader, wait->progress.node);
    /* Unless the leader reaches it, another cluster's leader may have the address, and be taken for this one's. */
    if (!wait->has_address && status_flag(member, "reachable") && !status_flag(leader, "clients_apart")) {
        wait->has_address = true;
        (void)dgraft_client_server_add_relayed(wait->client, (uint32_t)wait->progress.node,
                                               status_string(member, "address", ""));
    }
}

/* Prints how far the node is. Returns false if it has stood still for too long. */
static bool watch_progress(struct wait *wait, const json_t *leader)
{
    add_address(wait, leader);
    /* Most nodes vote by the second look, and need not be asked. */
    json_t *own = wait->said_ns != 0 ? member_view_node_json(wait->client, wait->progress.node, ANSWER_NS) : NULL;
    const dgraft_time_ns now_ns = dgraft_client_clock();
    member_progress_note(&wait->progress, leader, own, now_ns);
    print_progress(wait, status_number(leader, "last"), now_ns);

    const dgraft_time_ns waited_ns = member_progress_overdue(&wait->progress, wait->max_wait, now_ns);
    if (waited_ns != 0) {
        print_standstill(wait, wait->progress.activity == MEMBER_LEADER_BUSY ? leader : own, waited_ns);
    }
    json_decref(own);
    return waited_ns == 0;
}

int member_report_wait(const char *program, struct client_engine *client, uint64_t node,
                       struct member_max_wait max_wait)
{
    struct wait wait = {.program = program, .client = client, .max_wait = max_wait, .progress.node = node};
    const struct timespec pause = {.tv_nsec = (long)POLL_EVERY_NS};
    for (;;) {
        json_t *leader = member_view_leader_json(client, dgraft_client_clock() + max_wait.idle_ns);
        if (leader == NULL) {
            return member_view_no_leader(program, client);
        }

        const json_t *member = status_member_of(leader, node);
        const bool votes = strcmp(status_string(member, "role", ""), "voter") == 0 && !status_flag(leader, "joint");
        bool goes_on = false;
        if (votes) {
            (void)printf("node %" PRIu64 " is a voter\n", node);
        } else if (member == NULL) {
            (void)fprintf(stderr, "%s: somebody removed node %" PRIu64 " again\n", program, node);
        } else {
            goes_on = watch_progress(&wait, leader);
        }
        json_decref(leader);

        if (!goes_on) {
            return votes ? EXIT_SUCCESS : EXIT_FAILURE;
        }
        (void)nanosleep(&pause, NULL);
    }
}
