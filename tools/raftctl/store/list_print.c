#include "list_print.h"

#include "node/client/kv/kv_protocol.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/raftctl/common/json_output.h"

#include <inttypes.h>

static bool print_json(FILE *stream, bool sizes, const struct kv_pair *pair)
{
    json_t *object = json_object();
    const bool made = output_set_bytes(object, "key", pair->key, pair->key_bytes) &&
                      (sizes ? json_object_set_new(object, "bytes", json_integer(pair->value_bytes)) == 0
                             : output_set_bytes(object, "value", pair->value, pair->value_bytes));
    const bool printed =
        made && json_dumpf(object, stream, JSON_COMPACT | JSON_ENSURE_ASCII) == 0 && fputc('\n', stream) != EOF;
    json_decref(object);
    return printed;
}

bool list_print(FILE *stream, enum list_form form, bool sizes, const struct kv_pair *pair)
{
    char escaped[4 * KV_KEY_BYTES_MAX + 8];
    if (form == LIST_FORM_JSON) {
        return print_json(stream, sizes, pair);
    }
    if (sizes) {
        (void)fprintf(stream, "%" PRIu32 "\t", pair->value_bytes);
    }
    if (form == LIST_FORM_ZEROS) {
        return fwrite(pair->key, 1, pair->key_bytes, stream) == pair->key_bytes && fputc('\0', stream) != EOF;
    }

    return fputs(cli_escape(pair->key, pair->key_bytes, escaped, sizeof(escaped)), stream) != EOF &&
           fputc('\n', stream) != EOF;
}
