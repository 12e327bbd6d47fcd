/* Any bytes as the input of `raftctl load --json`. Each pair that is accepted is a valid PUT. */
#include "node/client/kv/kv_protocol.h"
#include "tools/common/kv/kv_command.h"
#include "tools/raftctl/store/load_json.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct load_json json;
    struct kv_command command;
    uint8_t *payload;
    uint32_t bytes;
    enum load_json_result result;
    FILE *stream = fmemopen((void *)(uintptr_t)data, size, "r");
    if (stream == NULL) {
        return 0;
    }
    load_json_begin(&json, stream);
    while ((result = load_json_next(&json, &payload, &bytes)) == LOAD_JSON_PAIR) {
        if (kv_request_parse(KV_PUT, payload, bytes, &command) != NULL) {
            abort();
        }
        free(payload);
    }
    if (result == LOAD_JSON_BAD && (json.why[0] == '\0' || json.line == 0 || json.line > size + 1)) {
        abort();
    }
    (void)fclose(stream);
    return 0;
}
