/* Reads fields of a server's status. A missing field or object is no error. */
#ifndef RAFTCTL_MEMBER_JSON_H
#define RAFTCTL_MEMBER_JSON_H

#include <jansson.h>
#include <stdint.h>

/* Returns a number; 0: it is missing or negative. */
uint64_t member_json_number(const json_t *object, const char *name);

/* Returns a view of a string; "": it is missing. */
const char *member_json_string(const json_t *object, const char *name);

/* Returns a view of the member with this id; NULL: the status lists none. */
const json_t *member_json_find(const json_t *json, uint64_t node);

#endif
