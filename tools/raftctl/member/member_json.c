#include "member_json.h"

uint64_t member_json_number(const json_t *object, const char *name)
{
    const json_int_t value = json_integer_value(json_object_get(object, name));
    return value > 0 ? (uint64_t)value : 0;
}

const char *member_json_string(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : "";
}

const json_t *member_json_find(const json_t *json, uint64_t node)
{
    const json_t *member;
    size_t place;
    json_array_foreach(json_object_get(json, "members"), place, member)
    {
        if (member_json_number(member, "id") == node) {
            return member;
        }
    }
    return NULL;
}
