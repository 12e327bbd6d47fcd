/* Prints the list of members, and the progress of a member that catches up (member_report.h). */
#include "member_report.h"

#include "json_output.h"
#include "time_units.h"

#include <cli_escape.h>
#include <cli_standard.h>
#include <dgraft/membership.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PRINT_EVERY_NS NS_PER_S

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
    json_t *json = member_view_leader_json(client, dgraft_client_clock() + ELECTION_NS);
    if (json == NULL) {
        return member_view_no_leader(program, client);
    }
    (form == MEMBER_LIST_JSON ? print_json : print_table)(json);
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
static dgraft_time_ns print_progress(struct wait *wait, uint64_t node, const struct wait *seen, uint64_t last)
{
    char text[sizeof(wait->said)];
    const dgraft_time_ns now = dgraft_client_clock();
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
    if ((wait->said_ns == 0 || now - wait->said_ns >= PRINT_EVERY_NS) && strcmp(text, wait->said) != 0) {
        wait->said_ns = now;
        memcpy(wait->said, text, sizeof(text));
        (void)fprintf(stderr, "node %" PRIu64 " is catching up: %s\n", node, text);
    }
    return now - wait->progress_ns;
}

int member_report_wait(const char *program, struct client_engine *client, uint64_t node, dgraft_time_ns patience_ns)
{
    struct wait wait = {.match = 0};
    const struct timespec pause = {.tv_nsec = (long)POLL_EVERY_NS};
    for (;;) {
        json_t *json = member_view_leader_json(client, dgraft_client_clock() + patience_ns);
        const json_t *member = status_member_of(json, node);
        const uint64_t last = status_number(json, "last");
        const struct wait seen = {.match = status_number(member, "match"),
                                  .snapshot_bytes = status_number(member, "snapshot_bytes")};
        const bool led = json != NULL;
        const bool votes = strcmp(status_string(member, "role", ""), "voter") == 0;
        const bool joint = status_flag(json, "joint");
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
        if (print_progress(&wait, node, &seen, last) >= patience_ns) {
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
