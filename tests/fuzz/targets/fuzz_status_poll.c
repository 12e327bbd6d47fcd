/* The status of a server, as a client of kv.h reads it. If Jansson accepts the text, too, both must find the same
 * addresses. */
#include "node/client/client_cluster.h"
#include "tests/fuzz/support/input_reader.h"

#include <jansson.h>

static void compare_member(const struct report_member *member, const json_t *members)
{
    size_t index;
    const json_t *other;
    json_array_foreach(members, index, other)
    {
        const json_t *address = json_object_get(other, "address");
        if (json_integer_value(json_object_get(other, "id")) == member->id &&
            json_string_length(address) == member->address_bytes &&
            memcmp(json_string_value(address), member->address, member->address_bytes) == 0) {
            return;
        }
    }
    require(false);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct client_report report;
    const bool is_read = dgraft_client_report_read(data, size, &report);
    json_t *json = json_loadb((const char *)data, size, JSON_REJECT_DUPLICATES, NULL);
    require(is_read || !json_is_object(json));
    require(report.member_count <= DGRAFT_NODE_ID_MAX && report.leader <= DGRAFT_NODE_ID_MAX);
    for (const struct report_member *member = report.members; member < report.members + report.member_count; member++) {
        require(dgraft_node_id_valid(member->id) && member->address_bytes < DGRAFT_ADDRESS_TEXT_BYTES);
        require(memchr(member->address, 0, member->address_bytes) == NULL);
        if (json != NULL && member->address_bytes > 0) {
            compare_member(member, json_object_get(json, "members"));
        }
    }
    const struct dgraft_frame_header sender = {.cluster = 5, .from = 1, .store = 1};
    struct client_cluster cluster = {.number = 5, .disks = {2, 2}};
    require(dgraft_client_cluster_take_report(&cluster, &sender, &report) ==
            dgraft_client_cluster_has(&cluster, &sender));
    json_decref(json);
    return 0;
}
