/* Parses a list of leaders. One that is accepted has valid and distinct ids, and reads back unchanged. */
#include <dgraft/membership.h>

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dgraft_leaders leaders;
    struct dgraft_leaders again;
    char why[200] = "";
    char written[DGRAFT_MEMBERS_MAX * sizeof "64,"] = "";
    size_t used = 0;
    char *text = size > 0 ? strndup((const char *)data, size) : NULL;
    enum dgraft_status status = dgraft_leaders_parse(text, &leaders, why, sizeof why);
    free(text);
    assert(status == DGRAFT_OK || (leaders.count == 0 && why[0] != 0));
    for (uint32_t i = 0; i < leaders.count; i++) {
        assert(dgraft_node_id_valid(leaders.ids[i]) && dgraft_leaders_rank(&leaders, leaders.ids[i]) == i);
        used += (size_t)snprintf(written + used, sizeof written - used, "%u,", leaders.ids[i]);
    }
    status = dgraft_leaders_parse(written, &again, NULL, 0);
    assert(status == DGRAFT_OK && memcmp(again.ids, leaders.ids, sizeof again.ids) == 0);
    return 0;
}
