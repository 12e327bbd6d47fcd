/* Repeats the lookup of a name (bootstrap_names.h). */
#include "bootstrap_names.h"

#include "wire/posix/time_units.h"

#include <stdio.h>
#include <string.h>

#define PAUSE_NS NS_PER_S

static bool is_numeric(const char *text)
{
    return text[0] == '[' || text[strspn(text, "0123456789.:")] == 0;
}

void dgraft_bootstrap_name_init(struct bootstrap_name *name, const char *text)
{
    *name = (struct bootstrap_name){.text = text, .result = {.status = DGRAFT_STATUS_NOT_FOUND}};
    (void)snprintf(name->result.why, sizeof name->result.why,
                   "the host in %.80s is unknown: the name server has not answered", text);
}

bool dgraft_bootstrap_name_refresh(struct bootstrap_name *name, dgraft_time_ns now_ns)
{
    struct name_result result = {.count = 0};
    if (now_ns < name->due_ns) {
        return false;
    }
    if (name->lookup == NULL && !is_numeric(name->text)) {
        name->lookup = dgraft_lookup_begin(NULL, name->text);
    }
    if (name->lookup == NULL) {
        dgraft_lookup_now(name->text, &result);
    } else if (dgraft_lookup_result(NULL, name->lookup, &result)) {
        dgraft_bootstrap_name_close(name);
    } else {
        return false;
    }
    if (result.status == DGRAFT_OK || name->result.count == 0) {
        name->result = result;
    }

    name->due_ns = now_ns + PAUSE_NS;
    return true;
}

void dgraft_bootstrap_name_close(struct bootstrap_name *name)
{
    if (name->lookup != NULL) {
        dgraft_lookup_release(NULL, name->lookup);
        name->lookup = NULL;
    }
}
