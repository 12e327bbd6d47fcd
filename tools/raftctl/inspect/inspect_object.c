/* The parts of entries that `raftctl inspect` and `raftctl log` print alike (inspect_object.h). */
#include "inspect_object.h"

#include "inspect_hint.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/raftctl/common/json_output.h"

void inspect_object_entry(json_t *object, const struct dgraft_record *record, enum dgraft_refusal refusal,
                          enum inspect_status status)
{
    char time[CLI_RFC3339_BYTES];
    const uint64_t time_ns = record->log_time_ns <= DGRAFT_RECORD_NUMBER_MAX ? record->log_time_ns : 0;
    json_object_set_new(object, "time", time_ns == 0 ? json_null() : json_string(cli_rfc3339(time_ns, time)));
    json_object_set_new(object, "time_ns", json_integer((json_int_t)time_ns));
    json_object_set_new(object, "status", json_string(inspect_status_name(status)));
    if (refusal != DGRAFT_ACCEPT) {
        return;
    }

    const struct dgraft_session_head head = inspect_session_of(record);
    if (head.session != 0) {
        json_object_set_new(object, "session", json_integer((json_int_t)head.session));
    }
    if (head.sequence != 0) {
        json_object_set_new(object, "sequence", json_integer((json_int_t)head.sequence));
    }
}

void inspect_object_print(FILE *stream, json_t *object)
{
    output_print(stream, object, JSON_COMPACT);
}
