#include "status_json.h"

#include <stdlib.h>

uint64_t status_number(const json_t *object, const char *name)
{
    const json_int_t value = json_integer_value(json_object_get(object, name));
    return value > 0 ? (uint64_t)value : 0;
}

const char *status_string(const json_t *object, const char *name, const char *fallback)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : fallback;
}

bool status_flag(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

const json_t *status_member_of(const json_t *status, uint64_t node)
{
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(status, "members"), index, member)
    {
        if (status_number(member, "id") == node) {
            return member;
        }
    }
    return NULL;
}

bool status_set_has(const json_t *set, uint64_t node)
{
    size_t index;
    const json_t *item;
    json_array_foreach(set, index, item)
    {
        if (json_is_integer(item) && (uint64_t)json_integer_value(item) == node) {
            return true;
        }
    }
    return false;
}

bool status_release_is_supported(const json_t *status)
{
    char *rest;
    const long major = strtol(status_string(status, "version", ""), &rest, 10);
    if (*rest != '.') {
        return false;
    }

    const long minor = strtol(rest + 1, NULL, 10);
    return major > 0 || (major == 0 && minor >= STATUS_OLDEST_MINOR);
}

bool status_knows_diverged_state(const json_t *status)
{
    const json_t *comparison = json_object_get(status, "comparison");
    const json_t *minority = json_object_get(json_object_get(comparison, "states"), "minority");
    return status_number(json_object_get(status, "health"), "wrong_from") != 0 ||
           status_number(comparison, "load_differs") != 0 || status_set_has(minority, status_number(status, "node"));
}

struct dgraft_leaders status_leaders(const json_t *status)
{
    const json_t *list = json_object_get(status, "leaders");
    struct dgraft_leaders leaders = {.count = 0};
    for (size_t i = 0; i < json_array_size(list) && i < DGRAFT_MEMBERS_MAX; i++) {
        const json_int_t id = json_integer_value(json_array_get(list, i));
        if (id >= 1 && id <= DGRAFT_NODE_ID_MAX) {
            leaders.ids[leaders.count++] = (dgraft_node_id)id;
        }
    }
    return leaders;
}
