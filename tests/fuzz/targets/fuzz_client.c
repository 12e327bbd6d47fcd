/* raftctl's commands get any answers from their servers. The first byte of the input chooses the command line, and the
 * rest is the script of scripted_client.h. Each command ends, and prints no control characters, except in values. */
#include "tests/fuzz/support/printable_stream.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tests/fuzz/support/scripted_client.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/store/store_change.h"

#include <dgraft/kv.h>

enum { WORDS_MAX = 3 };

static bool touch_pair(void *sum, const void *key, size_t key_size, const void *value, size_t size)
{
    *(unsigned *)sum += ((const uint8_t *)key)[key_size - 1];
    *(unsigned *)sum += value != NULL && size > 0 ? ((const uint8_t *)value)[size - 1] : 0;
    return true;
}

/* The calls of kv.h read the same answers. */
static int use_library(int argc, char **argv)
{
    char why[DGRAFT_KV_WHY_BYTES] = "";
    void *value;
    size_t size;
    unsigned sum = 0;
    (void)argc, (void)argv;
    struct dgraft_kv *kv = dgraft_kv_open("h:1", NULL, 0, why);
    (void)dgraft_kv_get(kv, "key", 3, &value, &size, why);
    require(value == NULL || ((char *)value)[size] == 0);
    dgraft_kv_free(value);
    (void)dgraft_kv_put_if_absent(kv, "key", 3, "value", 5, why);
    (void)dgraft_kv_list(kv, NULL, 0, touch_pair, &sum, why);
    (void)dgraft_kv_list_keys(kv, NULL, 0, touch_pair, &sum, why);
    (void)fputs(why, stderr);
    dgraft_kv_close(kv);
    return EXIT_SUCCESS;
}

/* Add new lines at the end: the corpus has their numbers. */
static const struct line {
    int (*run)(int argc, char **argv);
    const char *words[WORDS_MAX];
    bool raw; /* its output is for programs */
} lines[] = {
    {command_backup, {"FILE"}, false},
    {command_snapshot, {NULL}, false},
    {command_get, {"key"}, true},
    {command_list, {NULL}, false},
    {command_list, {"--json"}, true},
    {command_status, {NULL}, false},
    {command_status, {"--json", "--wait"}, true},
    {command_member, {"list"}, false},
    {command_member, {"add", "4=h:4"}, false},
    {command_member, {"remove", "2"}, false},
    {command_member, {"move", "2=h:4"}, false},
    {command_member, {"promote", "2"}, false},
    {command_transfer, {"2"}, false},
    {command_transfer, {NULL}, false},
    {command_put, {"key", "value"}, false},
    {command_delete, {"key"}, false},
    {command_put, {"key", "value", "--if-absent"}, false},
    {command_delete, {"key", "--if-value=old"}, false},
    {use_library, {NULL}, false},
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static FILE *nowhere;
    struct input input = {data, size};
    const struct line *line = &lines[input_byte(&input) % 32U % (sizeof lines / sizeof lines[0])];
    char words[3 + WORDS_MAX][SCRATCH_PATH_BYTES] = {"raftctl", "--servers=h:1", "--timeout=5"};
    char *argv[3 + WORDS_MAX + 1] = {words[0], words[1], words[2]};
    int argc = 3;
    for (const char *const *word = line->words; word < line->words + WORDS_MAX && *word != NULL; word++, argc++) {
        (void)snprintf(words[argc], sizeof words[argc], "%s", *word);
        argv[argc] = strcmp(*word, "FILE") == 0 ? scratch_path("backup", words[argc]) : words[argc];
    }
    nowhere = nowhere != NULL ? nowhere : fopen("/dev/null", "we");
    require(nowhere != NULL);
    FILE *const output = stdout;
    FILE *const errors = stderr;
    stdout = line->raw ? nowhere : printable_stream();
    stderr = printable_stream();
    scripted_client_reset(input);
    const int code = line->run(argc, argv);
    (void)printable_stream_end(stderr);
    stdout = output;
    stderr = errors;
    require(code == EXIT_SUCCESS || code == EXIT_FAILURE || code == EXIT_CONDITION_FAILED);
    scratch_clear();
    return 0;
}
