/* The texts that users give to raftctl log: a time, a list of kinds, a decoder's command, and a text to search for. Each
 * input is tried as all of them. */
#include "tools/common/cli/time/cli_when.h"
#include "tools/raftctl/log/log_decoder.h"
#include "tools/raftctl/log/log_grep.h"

#include <stdlib.h>
#include <string.h>

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *words[LOG_DECODER_WORDS_MAX + 1];
    struct cli_when when;
    char *text = strndup(size == 0 ? "" : (const char *)data, size);
    require(text != NULL && setenv("TZ", "CET-1CEST,M3.5.0/0,M10.5.0/3", 1) == 0);
    const enum cli_when_fault fault = cli_when_parse(text, UINT64_C(1772323200000000000), &when);
    require(fault != CLI_WHEN_OK || (when.first_ns <= when.last_ns && when.last_ns <= INT64_MAX));
    require(cli_when_reason(fault)[0] != '\0');
    require(log_kinds_parse(text) < 1u << LOG_KINDS);

    const struct log_filter needle = log_grep_needle(&(struct log_options){.filter = {.text = text}});
    require(log_filter_finds(&needle, data, size));

    const struct log_filter filter = {.text = text, .text_bytes = strlen(text) < 4 ? strlen(text) : 4};
    if (size > 4) {
        require(log_filter_finds(&filter, data + 4, size - 4) ==
                (memmem(data + 4, size - 4, text, filter.text_bytes) != NULL));
    }
    if (log_decoder_split(text, words)) {
        for (size_t i = 0; words[i] != NULL; i++) {
            require(words[i] + strlen(words[i]) <= text + size);
        }
    }
    free(text);
    return 0;
}
