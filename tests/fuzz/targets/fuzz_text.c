/* Text that users type. The first byte of the input says how the rest is used:
 *
 *   0  as a number, a list of members, an address of each kind, an HTTP Host header, and a program's name
 *   1  as a key file
 *   2  and above: as the arguments of a command, separated by zeros. They are parsed, and the command does not run,
 *      so a command must not open its files in its argp parser. */
#include "node/client/host/client_host.h"
#include "node/directory/marker_files.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/http/http_address.h"
#include "tools/raftctl/common/commands.h"

#include <dgraft/membership.h>
#include <dgraft/sealing.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#ifdef FUZZ_BUS
#include "wire/transport/nng/bus_parts.h"
#endif

enum { WHY_BYTES = 400, WORDS_MAX = 12, PARSERS_MAX = 5 };

int raftd_main(int argc, char **argv);

/* Add new commands at the end: the corpus has their numbers. */
static int (*const commands[])(int argc, char **argv) = {
    raftd_main,       command_format, command_inspect, command_verify, command_put,    command_get,      command_list,
    command_delete,   command_load,   command_status,  command_serve,  command_member, command_snapshot, command_backup,
    command_transfer, command_key,    command_replay,  command_decode, command_log,    command_upgrade};

static void try_number(const char *text)
{
    uint64_t number = 0;
    char *end = NULL;
    errno = 0;
    const unsigned long long expected = strtoull(text, &end, 10);
    const bool valid = text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0;
    require(cli_number(text, 0, UINT64_MAX, &number) == valid && (!valid || number == expected));
    require(cli_index(text, 64, &number) || !(valid && expected >= 1 && expected <= 64));
    require(cli_number(text, 1, 64, &number) == (valid && expected >= 1 && expected <= 64));
}

static void try_members(const char *text)
{
    static struct dgraft_members strict;
    static struct dgraft_members stored;
    char why[WHY_BYTES];
    const bool accepted = dgraft_members_parse_stored(text, &stored, why, sizeof why) == DGRAFT_OK;
    if (dgraft_members_parse(text, &strict, why, sizeof why) == DGRAFT_OK) {
        require(accepted && dgraft_members_checksum(&strict) == dgraft_members_checksum(&stored));
    }
}

static void try_addresses(const char *text)
{
    struct http_address http = {.host = "name"};
    struct dgraft_address address;
    char why[WHY_BYTES];
    (void)http_address_matches(&http, text);
    require(!http_address_parse(text, &http) || http.host[0] != '\0');
    require(dgraft_client_address_read(text, &address, why, sizeof why) != DGRAFT_OK || address.size > 0);
#ifdef FUZZ_BUS
    char url[BUS_URL_BYTES];
    const char *scheme = NULL;
    const char *host = NULL;
    (void)dgraft_bus_peer_url(text, url, &scheme, &host);
    if (dgraft_bus_url(text, DGRAFT_UDP_PORT_ANY, url, why, sizeof why) == DGRAFT_OK) {
        (void)dgraft_bus_url_beside(url, why, sizeof why);
        require(strstr(url, "://") != NULL);
    }
#endif
}

static void require_printable(const char *text)
{
    for (; *text != '\0'; text++) {
        require((unsigned char)*text >= ' ' && *text != 0x7f);
    }
}

static void try_text(struct input input)
{
    char *text = input_string(input);
    char escaped[48];
    struct dgraft_why why;
    try_number(text);
    try_members(text);
    try_addresses(text);
    (void)dgraft_program_check_name(text, &why);
    require_printable(cli_escape(input.at, input.left, escaped, sizeof escaped));
    require_printable(cli_escape_json(text, escaped, sizeof escaped));
    require_printable(cli_quote_path(text, escaped, sizeof escaped));
    require_printable(cli_quote(text, escaped, sizeof escaped));
    free(text);
}

/* A key that was read is written and read again unchanged. */
static void try_key_file(struct input input)
{
    struct dgraft_key keys[3];
    char path[SCRATCH_PATH_BYTES];
    char why[WHY_BYTES];
    scratch_write("key", input.at, input.left);
    if (dgraft_keys_read(scratch_path("key", path), &keys[0], &keys[1], why, sizeof why) == DGRAFT_OK) {
        require(dgraft_key_write(scratch_path("copy", path), &keys[0], why, sizeof why) == DGRAFT_OK);
        require(dgraft_key_read(path, &keys[2], why, sizeof why) == DGRAFT_OK);
        require(keys[0].kind == keys[2].kind && memcmp(keys[0].bytes, keys[2].bytes, sizeof keys[0].bytes) == 0);
    }
    scratch_clear();
}

/* The linker redirects argp_parse and argp_error to these functions. Neither returns to its caller. */
error_t parse_and_leave(const struct argp *argp, int argc, char **argv, unsigned flags, const int *end,
                        void *input) __asm__("__wrap_argp_parse");
void refuse_argument(const struct argp_state *state, const char *format, ...) __asm__("__wrap_argp_error")
    __attribute__((format(printf, 2, 3)));
error_t real_argp_parse(const struct argp *argp, int argc, char **argv, unsigned flags, int *end,
                        void *input) __asm__("__real_argp_parse");

/* It also redirects exit, which a command calls when it is asked for the help of an unknown subcommand. */
void leave_command(int code) __asm__("__wrap_exit");
void real_exit(int code) __asm__("__real_exit");

static bool is_in_command;
static jmp_buf parsed;
static jmp_buf refused;
static argp_parser_t parsers[PARSERS_MAX]; /* of the command, then of its children */

void leave_command(int code)
{
    if (is_in_command) {
        require(code == CLI_EXIT_MISUSE);
        longjmp(parsed, 1);
    }
    real_exit(code); /* the fuzzer's own */
}

void refuse_argument(const struct argp_state *state, const char *format, ...)
{
    char text[WHY_BYTES];
    va_list values;
    (void)state;
    va_start(values, format);
    require(vsnprintf(text, sizeof text, format, values) > 0);
    va_end(values);
    longjmp(refused, 1);
}

/* Turns a refusal into an error, so that argp frees its memory. It would not after an error in ARGP_KEY_INIT, where an unknown option is refused; getopt then finds that, too. */
static error_t call_parser(unsigned which, int key, char *argument, struct argp_state *state)
{
    if (setjmp(refused) != 0) {
        return key == ARGP_KEY_INIT ? 0 : EINVAL;
    }
    return parsers[which](key, argument, state);
}

static error_t call_0(int key, char *argument, struct argp_state *state)
{
    return call_parser(0, key, argument, state);
}

static error_t call_1(int key, char *argument, struct argp_state *state)
{
    return call_parser(1, key, argument, state);
}

static error_t call_2(int key, char *argument, struct argp_state *state)
{
    return call_parser(2, key, argument, state);
}

static error_t call_3(int key, char *argument, struct argp_state *state)
{
    return call_parser(3, key, argument, state);
}

error_t parse_and_leave(const struct argp *argp, int argc, char **argv, unsigned flags, const int *end, void *input)
{
    static const argp_parser_t calls[PARSERS_MAX - 1] = {call_0, call_1, call_2, call_3};
    struct argp copies[PARSERS_MAX] = {*argp};
    struct argp_child children[PARSERS_MAX] = {{NULL, 0, NULL, 0}};
    unsigned count = 1;
    (void)end;
    for (; argp->children != NULL && argp->children[count - 1].argp != NULL; count++) {
        require(count < PARSERS_MAX - 1);
        copies[count] = *argp->children[count - 1].argp;
        children[count - 1].argp = &copies[count];
    }
    for (unsigned i = 0; i < count; i++) {
        parsers[i] = copies[i].parser;
        copies[i].parser = calls[i];
    }
    copies[0].children = children;
    (void)real_argp_parse(&copies[0], argc, argv, flags | ARGP_SILENT, NULL, input);
    longjmp(parsed, 1);
}

static void try_arguments(int (*command)(int argc, char **argv), struct input input)
{
    static char name[] = "command";
    static char *words[WORDS_MAX]; /* argp permutes argv */
    static int count;
    char *argv[WORDS_MAX + 2] = {name};
    for (count = 0; input.left > 0 && count < WORDS_MAX; count++) {
        argv[count + 1] = words[count] = input_string(input_until(&input, "", 1));
    }
    is_in_command = true;
    if (setjmp(parsed) == 0) {
        (void)command(count + 1, argv);
        abort(); /* it must not run with these arguments */
    }
    is_in_command = false;
    while (count > 0) {
        free(words[--count]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size};
    const unsigned use = input_byte(&input) % 32U;
    if (use == 1) {
        try_key_file(input);
    } else if (use >= 2 && use - 2 < sizeof commands / sizeof commands[0]) {
        try_arguments(commands[use - 2], input);
    } else {
        try_text(input);
    }
    return 0;
}
