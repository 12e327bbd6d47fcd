/* Names the values of fields (field_names.h). Each enum has a switch, so that the compiler reports a missing name. */
#include "field_names.h"
#include "node/protocol/request_kinds.h"

#include <dgraft/core.h>
#include <dgraft/frame.h>
#include <stdio.h>
#include <string.h>

#define NAME(prefix, name)                                                                                             \
    case prefix##name:                                                                                                 \
        return #name

#define REQUEST_NAME(prefix, name, ...) NAME(prefix, name);

static const char *request_kind(uint32_t value)
{
    switch (value) {
        REQUEST_KINDS(REQUEST_NAME, REQUEST_NAME)
    default:
        return NULL;
    }
}

static const char *client_result(uint32_t value)
{
    switch ((enum dgraft_client_result)value) {
        NAME(DGRAFT_CLIENT_, OK);
        NAME(DGRAFT_CLIENT_, NOT_LEADER);
        NAME(DGRAFT_CLIENT_, BUSY);
        NAME(DGRAFT_CLIENT_, UNKNOWN);
        NAME(DGRAFT_CLIENT_, REFUSED);
        NAME(DGRAFT_CLIENT_, NO_SESSION);
    }
    return NULL;
}

static const char *refuse_reason(uint32_t value)
{
    switch ((enum dgraft_refuse_reason)value) {
        NAME(DGRAFT_REFUSE_, TERM);
        NAME(DGRAFT_REFUSE_, LOG);
        NAME(DGRAFT_REFUSE_, VOTED);
        NAME(DGRAFT_REFUSE_, LEADER_ALIVE);
        NAME(DGRAFT_REFUSE_, MISMATCH);
        NAME(DGRAFT_REFUSE_, RECOVERING);
        NAME(DGRAFT_REFUSE_, FULL);
    }
    return NULL;
}

static const char *fetch_verdict(uint32_t value)
{
    switch ((enum dgraft_fetch_verdict)value) {
        NAME(DGRAFT_FETCH_, HAVE);
        NAME(DGRAFT_FETCH_, HAVE_NOT);
        NAME(DGRAFT_FETCH_, DAMAGED);
        NAME(DGRAFT_FETCH_, COMPACTED);
    }
    return NULL;
}

static const char *forward_state(uint32_t value)
{
    switch ((enum dgraft_forward_state)value) {
        NAME(DGRAFT_FORWARD_, APPENDED);
        NAME(DGRAFT_FORWARD_, GAP);
        NAME(DGRAFT_FORWARD_, BUSY);
    }
    return NULL;
}

static const char *feature(uint32_t value)
{
    switch ((enum dgraft_understands)value) {
        NAME(DGRAFT_UNDERSTANDS_, ABOUT);
        NAME(DGRAFT_UNDERSTANDS_, LONG_NAMES);
        NAME(DGRAFT_UNDERSTANDS_, FORWARD);
        NAME(DGRAFT_UNDERSTANDS_, REPORT);
    }
    return NULL;
}

static const char *entry_kind(uint32_t value)
{
    switch ((enum dgraft_entry_kind)value) {
        NAME(DGRAFT_ENTRY_, COMMAND);
        NAME(DGRAFT_ENTRY_, NOOP);
        NAME(DGRAFT_ENTRY_, MEMBERSHIP);
        NAME(DGRAFT_ENTRY_, SESSION);
    }
    return NULL;
}

static const char *outcome(uint32_t value)
{
    switch ((enum dgraft_outcome)value) {
        NAME(DGRAFT_OUTCOME_, NOT_LEADER);
        NAME(DGRAFT_OUTCOME_, BUSY);
        NAME(DGRAFT_OUTCOME_, TOO_LARGE);
        NAME(DGRAFT_OUTCOME_, DISK);
        NAME(DGRAFT_OUTCOME_, UNKNOWN);
        NAME(DGRAFT_OUTCOME_, LOST);
        NAME(DGRAFT_OUTCOME_, DONE);
        NAME(DGRAFT_OUTCOME_, TRANSFERRING);
        NAME(DGRAFT_OUTCOME_, CHANGING);
        NAME(DGRAFT_OUTCOME_, INVALID);
        NAME(DGRAFT_OUTCOME_, BEHIND);
        NAME(DGRAFT_OUTCOME_, EXPIRED);
    }
    return NULL;
}

static const char *outcome_of(uint32_t value)
{
    switch ((enum dgraft_outcome_of)value) {
        NAME(DGRAFT_OUTCOME_OF_, PROPOSALS);
        NAME(DGRAFT_OUTCOME_OF_, READ);
        NAME(DGRAFT_OUTCOME_OF_, CHANGE);
        NAME(DGRAFT_OUTCOME_OF_, TRANSFER);
    }
    return NULL;
}

static const char *notice(uint32_t value)
{
    switch ((enum dgraft_notice_kind)value) {
        NAME(DGRAFT_NOTICE_, ROLE);
        NAME(DGRAFT_NOTICE_, TERM);
        NAME(DGRAFT_NOTICE_, LEADER);
        NAME(DGRAFT_NOTICE_, COMMIT);
        NAME(DGRAFT_NOTICE_, MEMBERSHIP);
        NAME(DGRAFT_NOTICE_, PEER_LAG);
        NAME(DGRAFT_NOTICE_, DISK);
        NAME(DGRAFT_NOTICE_, FOREIGN_STORE);
        NAME(DGRAFT_NOTICE_, CONTRADICTED);
        NAME(DGRAFT_NOTICE_, WENT_BACK);
    }
    return NULL;
}

static const char *settled(uint32_t value)
{
    switch ((enum dgraft_settled)value) {
    case DGRAFT_SETTLED_NOT:
        return "NO";
    case DGRAFT_SETTLED:
        return "YES";
        NAME(DGRAFT_SETTLED_, UNNAMED);
    }
    return NULL;
}

static const char *role(uint32_t value)
{
    return value == 0 ? NULL : dgraft_role_name((enum dgraft_role)value);
}

/* The first row that has a name for the value counts. */
static const struct {
    const char *owner; /* its beginning */
    const char *field;
    const char *(*name)(uint32_t value);
} rows[] = {
    {"CLIENT_", "kind", request_kind},
    {"CLIENT_ANSWER", "result", client_result},
    {"", "reason", refuse_reason},
    {"", "verdict", fetch_verdict},
    {"FORWARD_ACK", "state", forward_state},
    {"ABOUT", "settled", settled},
    {"PROPOSE", "kind", entry_kind},
    {"WRITE", "made", entry_kind},
    {"OUTCOME", "outcome", outcome},
    {"OUTCOME", "of", outcome_of},
    {"NOTICE", "kind", notice},
    {"ROLE", "before", role},
    {"ROLE", "after", role},
};

/* Lists the known features, and then the unknown bits as one number. */
static const char *name_features(uint32_t bits, char text[FIELD_NAME_BYTES])
{
    size_t used = 0;
    for (uint32_t bit = 1; bit != 0 && used < FIELD_NAME_BYTES; bit <<= 1) {
        const char *name = (bits & bit) != 0 ? feature(bit) : NULL;
        if (name != NULL) {
            used += (size_t)snprintf(text + used, FIELD_NAME_BYTES - used, "%s%s", used == 0 ? "" : ",", name);
            bits &= ~bit;
        }
    }

    if (bits != 0 && used != 0 && used < FIELD_NAME_BYTES) {
        (void)snprintf(text + used, FIELD_NAME_BYTES - used, ",%u", bits);
    }
    return used != 0 ? text : NULL;
}

const char *field_value_name(const char *owner, const char *field, uint64_t value, char text[FIELD_NAME_BYTES])
{
    const char *dot = strrchr(field, '.');
    if (dot != NULL) {
        field = dot + 1;
    }
    if (value > UINT32_MAX) {
        return NULL;
    }
    if (strcmp(field, "understands") == 0) {
        return name_features((uint32_t)value, text);
    }

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const bool applies =
            strcmp(field, rows[i].field) == 0 && strncmp(owner, rows[i].owner, strlen(rows[i].owner)) == 0;
        const char *name = applies ? rows[i].name((uint32_t)value) : NULL;
        if (name != NULL) {
            (void)snprintf(text, FIELD_NAME_BYTES, "%s", name);
            return text;
        }
    }
    return NULL;
}
