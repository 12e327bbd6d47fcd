/* Parses the list of members that should lead (membership.h). */
#include <dgraft/membership.h>

#include <stdio.h>
#include <string.h>

#define SEPARATORS ", \t\r\n"

uint32_t dgraft_leaders_rank(const struct dgraft_leaders *leaders, dgraft_node_id id)
{
    uint32_t rank = 0;
    while (rank < leaders->count && leaders->ids[rank] != id) {
        rank++;
    }
    return rank;
}

/* Returns 0 if the text is not a valid id. */
static dgraft_node_id parse_id(const char *text, size_t size)
{
    dgraft_node_id id = 0;
    for (size_t i = 0; i < size && id <= DGRAFT_NODE_ID_MAX; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return 0;
        }
        id = 10 * id + (dgraft_node_id)(text[i] - '0');
    }
    return dgraft_node_id_valid(id) ? id : 0;
}

enum dgraft_status dgraft_leaders_parse(const char *text, struct dgraft_leaders *out, char *why, size_t why_bytes)
{
    struct dgraft_leaders leaders = {.count = 0};
    *out = leaders;
    text = text != NULL ? text + strspn(text, SEPARATORS) : "";
    while (*text != '\0') {
        const size_t size = strcspn(text, SEPARATORS);
        const dgraft_node_id id = parse_id(text, size);
        if (id == 0) {
            (void)snprintf(why, why_bytes,
                           "item %u in the list of leaders is not an id from 1 to %u: write the list like 1,2",
                           leaders.count + 1, DGRAFT_NODE_ID_MAX);
            return DGRAFT_STATUS_CONFIG;
        }
        if (dgraft_leaders_rank(&leaders, id) < leaders.count) {
            (void)snprintf(why, why_bytes, "member %u is in the list of leaders twice: name it once", id);
            return DGRAFT_STATUS_CONFIG;
        }
        if (leaders.count == DGRAFT_MEMBERS_MAX) {
            (void)snprintf(why, why_bytes, "the list of leaders is too long: name at most %u members",
                           DGRAFT_MEMBERS_MAX);
            return DGRAFT_STATUS_CONFIG;
        }
        leaders.ids[leaders.count++] = id;
        text += size + strspn(text + size, SEPARATORS);
    }

    *out = leaders;
    return DGRAFT_OK;
}
