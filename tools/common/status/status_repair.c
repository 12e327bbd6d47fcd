/* Prints a node's damaged entries: which nodes it asked, what they answered, and which disk would help. */
#include "status_view.h"
#include "tools/common/cli/cli_escape.h"

#include <dgraft/membership.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool status_repairs(const struct status_row *row)
{
    return status_flag(json_object_get(row->json, "repair"), "under_way");
}

uint64_t status_repair_entries(const struct status_row *row)
{
    uint64_t entries = 0;
    size_t index;
    const json_t *stretch;
    json_array_foreach(json_object_get(json_object_get(row->json, "repair"), "damage"), index, stretch)
    {
        const uint64_t first = status_number(stretch, "first");
        const uint64_t last = status_number(stretch, "last");
        entries += first != 0 && last >= first ? last - first + 1 : 0;
    }
    return entries;
}

/* "node 2", "nodes 2, 4". */
static void print_nodes(const json_t *set, FILE *stream)
{
    size_t index;
    const json_t *item;
    (void)fputs(json_array_size(set) == 1 ? "node" : "nodes", stream);
    json_array_foreach(set, index, item)
    {
        (void)fprintf(stream, "%s %" JSON_INTEGER_FORMAT, index == 0 ? "" : ",", json_integer_value(item));
    }
}

static void print_responders(const json_t *stretch, const char *name, const char *what, FILE *stream)
{
    const json_t *set = json_object_get(stretch, name);
    if (json_array_size(set) > 0) {
        (void)fputs("; ", stream);
        print_nodes(set, stream);
        (void)fprintf(stream, ": %s", what);
    }
}

/* Prints the members that have not reported on these entries and do not answer raftctl either: their disks should be
 * brought back. Returns how many there are. */
static unsigned print_silent(const struct status_view *view, const struct status_row *row, const json_t *stretch,
                             FILE *stream)
{
    const json_t *waiting = json_object_get(stretch, "waiting");
    unsigned silent = 0;
    size_t index;
    const json_t *member;

    json_array_foreach(json_object_get(row->json, "members"), index, member)
    {
        char escaped[DGRAFT_ADDRESS_TEXT_BYTES];
        const char *address = status_string(member, "address", NULL);
        const uint64_t node = status_number(member, "id");
        if (status_set_has(waiting, node) && status_view_find(view, node) == NULL) {
            (void)fprintf(stream, "%s %" PRIu64 " (%s)", silent == 0 ? "; start node" : ",", node,
                          cli_escape_text(address != NULL ? address : "?", escaped, sizeof(escaped)));
            silent++;
        }
    }
    return silent;
}

/* Returns whether more than half of the voters have a shorter or another log. They can elect one of themselves, and its
 * entries would contradict these. */
static bool majority_lacks_entries(const struct status_row *row, const json_t *stretch)
{
    static const char *const roles[] = {"voter", "outgoing"};
    const json_t *have_not = json_object_get(stretch, "have_not");
    unsigned voters = 0;
    unsigned without = 0;
    size_t index;
    const json_t *member;

    json_array_foreach(json_object_get(row->json, "members"), index, member)
    {
        const char *role = status_string(member, "role", NULL);
        if (role != NULL && (strcmp(role, roles[0]) == 0 || strcmp(role, roles[1]) == 0)) {
            voters++;
            without += status_set_has(have_not, status_number(member, "id")) ? 1 : 0;
        }
    }
    return without > voters / 2 && !status_flag(row->json, "joint");
}

/* Prints what would help: which nodes can supply entries, or may be able to. */
static void print_help(const struct status_view *view, const struct status_row *row, const json_t *stretch,
                       FILE *stream)
{
    const size_t waiting = json_array_size(json_object_get(stretch, "waiting"));
    const json_t *compacted = json_object_get(stretch, "compacted");
    if (json_array_size(compacted) > 0) {
        (void)fputs("; ", stream);
        print_nodes(compacted, stream);
        (void)fputs(" can give a snapshot in their place", stream);
    }
    if (waiting > 0) {
        const unsigned silent = print_silent(view, row, stretch, stream);
        if (silent > 0) {
            (void)fprintf(stream, ", whose disk%s may hold them", silent == 1 ? "" : "s");
        } else {
            (void)fputs("; asking ", stream);
            print_nodes(json_object_get(stretch, "waiting"), stream);
            (void)fputs(", who may have them", stream);
        }
    } else if (json_array_size(compacted) > 0) {
        (void)fputs(", and it comes from whoever leads, or from there when nobody does", stream);
    } else if (majority_lacks_entries(row, stretch)) {
        (void)fputs("; most members' logs are shorter or others there: the leader's entries take their place", stream);
    } else {
        (void)fprintf(
            stream,
            "; all have answered, and none has them: keep all directories as they are, and bring back a disk that "
            "held them");
    }
    (void)fputs("\n", stream);
}

void status_repair_print(const struct status_view *view, const struct status_row *row, FILE *stream)
{
    const json_t *damage = json_object_get(json_object_get(row->json, "repair"), "damage");
    size_t index;
    const json_t *stretch;
    if (!status_repairs(row) || row->halted != NULL) {
        return;
    }
    if (json_array_size(damage) == 0) {
        (void)fprintf(stream, "node %" PRIu64 " has all entries again, and is about to open its log anew\n", row->node);
    }

    json_array_foreach(damage, index, stretch)
    {
        const uint64_t first = status_number(stretch, "first");
        const uint64_t last = status_number(stretch, "last");
        (void)fprintf(stream, "node %" PRIu64 " cannot read ", row->node);
        if (first == last) {
            (void)fprintf(stream, "entry %" PRIu64, first);
        } else {
            (void)fprintf(stream, "entries %" PRIu64 " to %" PRIu64, first, last);
        }
        print_responders(stretch, "have_not", "a shorter or another log", stream);
        print_responders(stretch, "damaged", "damaged there, too", stream);
        print_help(view, row, stretch, stream);
    }
}
