/* A configuration file. The same bytes are also read as a duration, a size and a mistyped name. */
#include "tests/fuzz/support/input_reader.h"
#include "tools/common/cli/cli_amount.h"
#include "tools/common/cli/cli_config.h"
#include "tools/common/cli/cli_nearest.h"
#include <sanitizer/asan_interface.h>

#include <setjmp.h>
#include <stdarg.h>

/* The linker redirects argp_error to this function. */
void refuse_line(const struct argp_state *state, const char *format, ...) __asm__("__wrap_argp_error")
    __attribute__((format(printf, 2, 3)));

static jmp_buf refused;

static void require_printable(const char *text)
{
    for (; *text != '\0'; text++) {
        require(((unsigned char)*text >= ' ' || *text == '\t') && *text != 0x7f);
    }
}

void refuse_line(const struct argp_state *state, const char *format, ...)
{
    char text[2048];
    va_list values;
    (void)state;
    va_start(values, format);
    require(vsnprintf(text, sizeof text, format, values) > 0);
    va_end(values);
    require(strncmp(text, "etc/file:", strlen("etc/file:")) == 0);
    require_printable(text);
    longjmp(refused, 1);
}

/* An amount that is accepted is printed, and read again unchanged. */
static void try_amount(const char *text)
{
    for (enum cli_unit unit = CLI_COUNT; unit < CLI_UNITS; unit++) {
        char printed[CLI_AMOUNT_TEXT_BYTES];
        char reason[96];
        uint64_t value = 0;
        uint64_t again = 0;
        const enum cli_amount_fault fault = cli_amount(text, unit, 1, UINT32_MAX, &value);
        require_printable(cli_amount_reason(fault, unit, reason, sizeof reason));
        require(fault == CLI_AMOUNT_OK ? value >= 1 && value <= UINT32_MAX : value == 0);
        const enum cli_amount_fault second = cli_amount(cli_amount_text(value, unit, printed), unit, 0, value, &again);
        require(second == CLI_AMOUNT_OK && again == value);
    }
}

static error_t take_option(int key, char *argument, struct argp_state *state)
{
    (void)state;
    require((argument == NULL) == (key == 'v'));
    if (argument != NULL) {
        require(argument[0] != '\0');
        require(key != 'k' || argument[0] == '/' || strcmp(argument, "-") == 0 || strncmp(argument, "etc/", 4) == 0);
        require_printable(argument);
        try_amount(argument);
    }
    return 0;
}

static void try_file(const uint8_t *data, size_t size)
{
    static const struct argp_option options[] = {{"key", 'k', "FILE", 0, NULL, 0},
                                                 {"write-stall", 'w', "MS", 0, NULL, 0},
                                                 {"verbose", 'v', NULL, 0, NULL, 0},
                                                 {0}};
    static struct cli_config config = {.path = "etc/file", .folder_length = 4};
    static char name[] = "command";
    static struct argp_state state = {.name = name};
    memset(config.lines, 0, sizeof config.lines);
    config.size = size < sizeof config.bytes ? size : sizeof config.bytes;
    ASAN_UNPOISON_MEMORY_REGION(config.bytes, sizeof config.bytes);
    memcpy(config.bytes, data, config.size);
    ASAN_POISON_MEMORY_REGION(config.bytes + config.size, sizeof config.bytes - config.size);
    if (setjmp(refused) == 0) {
        cli_config_apply(&config, options, take_option, &state);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"list", "listen", "lists", "lost", NULL};
    char nearest[CLI_NEAREST_BYTES];
    char *text = input_string((struct input){data, size});
    try_amount(text);
    require_printable(cli_nearest(text, names, sizeof names / sizeof names[0], "--", nearest));
    free(text);
    try_file(data, size);
    return 0;
}
