/* Prints a record's whole payload, for `raftctl inspect --payload`. */
#ifndef INSPECT_PAYLOAD_H
#define INSPECT_PAYLOAD_H

#include "tools/common/kv/kv_command.h"

#include <dgraft/membership.h>
#include <dgraft/record.h>
#include <jansson.h>
#include <stdio.h>

enum inspect_payload {
    INSPECT_PAYLOAD_HINT = 0, /* only a few words in the table */
    INSPECT_PAYLOAD_HEX = 1,
    INSPECT_PAYLOAD_TEXT = 2,
    INSPECT_PAYLOAD_JSON = 3,        /* the contents of raftd's commands and of memberships; the bytes of others */
    INSPECT_PAYLOAD_JSON_FOREIGN = 4 /* the same for another program's log: the bytes of all commands */
};

/* Writes lines of at most 80 columns; nothing if the payload is empty or damaged. */
void inspect_payload_print(FILE *stream, enum inspect_payload how, const struct dgraft_record *record,
                           enum dgraft_refusal refusal);

/* Returns the members as an array of objects. */
json_t *inspect_members_value(const struct dgraft_members *members);

/* Returns the payload as a value: text for HEX and TEXT, an object for JSON; NULL if it is damaged. */
json_t *inspect_payload_value(enum inspect_payload how, const struct dgraft_record *record,
                              enum dgraft_refusal refusal);

/* Adds one of raftd's commands to an object: its name as `field`, and "key", "value" and "expected" if it has them. */
void inspect_payload_add_command(json_t *object, const char *field, uint16_t tag, const struct kv_command *command);

#endif
