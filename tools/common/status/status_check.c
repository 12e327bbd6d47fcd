/* What the judgement of a cluster has in common (status_check.h). */
#include "status_check.h"

#include <stdlib.h>
#include <string.h>

#define HEARD_LATELY_MS 2000u /* idle followers probe each other once a second */

void status_check_add(struct status_check *check, struct status_cause cause)
{
    struct status_judgement *out = check->out;
    if (out->count < STATUS_CAUSES_MAX) {
        out->causes[out->count++] = cause;
    }
}

void status_check_note_refusals(struct status_check *check)
{
    for (unsigned i = 0; i < check->now->count; i++) {
        const struct status_row *row = &check->now->rows[i];
        check->out->refused = check->out->refused || row->refused;
        if (row->refused && row->node >= 1 && row->node <= DGRAFT_NODE_ID_MAX) {
            check->out->refusing |= UINT64_C(1) << (row->node - 1);
        }
    }
}

dgraft_node_set status_heard_by(const struct status_view *view, const struct status_row *witness, const json_t *member)
{
    const bool hears = status_since(member, "heard_ms") < HEARD_LATELY_MS && !status_flag(member, "silent") &&
                       !json_is_false(json_object_get(member, "reachable"));
    if (!view->by_tcp || !hears || witness->node < 1 || witness->node > DGRAFT_NODE_ID_MAX) {
        return 0;
    }
    return dgraft_node_set_of((dgraft_node_id)witness->node);
}

uint64_t status_since(const json_t *object, const char *name)
{
    return json_is_integer(json_object_get(object, name)) ? status_number(object, name) : STATUS_UNKNOWN_MS;
}

bool status_has_own_disk(const struct status_row *row, const json_t *member)
{
    const char *store = status_string(member, "store", NULL);
    return store != NULL && row->store != NULL && strcmp(row->store, store) == 0;
}

bool status_has_other_disk(const struct status_row *row, const json_t *member)
{
    return row->store != NULL && json_is_string(json_object_get(member, "store")) && !status_has_own_disk(row, member);
}

/* Returns whether a node that answers with a member's id cannot be the member: the leader knows another disk, and
 * another address. */
static bool is_not_member(const struct status_check *check, const struct status_row *row, const json_t *member)
{
    return check->out->led && status_has_other_disk(row, member) && !row->recovering &&
           status_member_at(check->out->best, row) != status_number(member, "id");
}

const struct status_row *status_row_of(const struct status_check *check, const struct status_view *view, uint64_t node)
{
    const json_t *member = status_member_of(check->out->best->json, node);
    const char *address = status_string(member, "address", NULL);
    const struct status_row *found = NULL;
    unsigned found_rank = 0;

    for (unsigned i = 0; i < view->count; i++) {
        const struct status_row *row = &view->rows[i];
        const unsigned rank =
            1 + (status_row_is_at(row, address) ? 2u : 0u) + (status_has_own_disk(row, member) ? 1u : 0u);
        if (row->json != NULL && node != 0 && row->node == node && rank > found_rank &&
            (member == NULL || !is_not_member(check, row, member))) {
            found = row;
            found_rank = rank;
        }
    }
    return found;
}

uint64_t status_since_leader(const struct status_row *row)
{
    const json_t *times = json_object_get(row->json, "since");
    const uint64_t since_ms = status_since(times, "leader_ms");
    return since_ms != STATUS_UNKNOWN_MS ? since_ms : status_since(times, "start_ms");
}

unsigned status_majority_of(const struct voters *voters)
{
    return voters->all / 2 + 1;
}

static bool hashes_differ(const json_t *hash, const json_t *other)
{
    return json_is_string(hash) && json_is_string(other) &&
           strcmp(json_string_value(hash), json_string_value(other)) != 0;
}

uint64_t status_differs_at(json_t *mine, const json_t *other)
{
    const char *index;
    json_t *hash;
    if (status_number(mine, "applied") == status_number(other, "applied") &&
        hashes_differ(json_object_get(mine, "hash"), json_object_get(other, "hash"))) {
        return status_number(mine, "applied");
    }

    json_object_foreach(json_object_get(mine, "hashes"), index, hash)
    {
        if (hashes_differ(hash, json_object_get(json_object_get(other, "hashes"), index))) {
            return strtoull(index, NULL, 10);
        }
    }
    return 0;
}

dgraft_node_set status_set_of_node(uint64_t node)
{
    return node >= 1 && node <= DGRAFT_NODE_ID_MAX ? dgraft_node_set_of((dgraft_node_id)node) : 0;
}

dgraft_node_set status_nodes_in(const json_t *array)
{
    dgraft_node_set nodes = 0;
    for (size_t i = 0; i < json_array_size(array); i++) {
        nodes |= status_set_of_node((uint64_t)json_integer_value(json_array_get(array, i)));
    }
    return nodes;
}
