/* A command line that may ask for the help of a subcommand. Input: words that each end with a zero byte or a space. */
#include "tests/fuzz/support/input_reader.h"
#include "tools/common/cli/cli_parse.h"

enum { WORDS_MAX = 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct argp_option options[] = {
        {"key", 'k', "FILE", 0, NULL, 0}, {"force", 'f', NULL, 0, NULL, 0}, {0}};
    static const struct argp argp = {.options = options};
    char *words[WORDS_MAX] = {NULL};
    int count = 1;
    for (size_t begin = 0, end = 0; end < size && count < WORDS_MAX; end++) {
        if (data[end] == 0 || data[end] == ' ') {
            words[count++] = input_string((struct input){data + begin, end - begin});
            begin = end + 1;
        }
    }
    const char *option = NULL;
    const char *topic = cli_help_topic(&argp, count, words, &option);
    require(topic == NULL || (option != NULL && (topic[0] != '-' || topic[1] == '\0')));
    require(cli_options_end(&argp, count, words) <= count);
    for (int i = 1; i < count; i++) {
        free(words[i]);
    }
    return 0;
}
