/* A configuration file: a command's long options, one a line. cli_setting.h has the syntax of a line. */
#ifndef CLI_CONFIG_H
#define CLI_CONFIG_H

#include <argp.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#define CLI_CONFIG_BYTES_MAX   65536u
#define CLI_CONFIG_OPTIONS_MAX 48u

struct cli_config {
    const char *path;
    size_t folder_length;                    /* how much of `path` is put before a relative path */
    uint8_t bytes[CLI_CONFIG_BYTES_MAX + 1]; /* one more, to notice a larger file */
    size_t size;
    /* For each option, in the order of the table that cli_config_apply was given: */
    unsigned lines[CLI_CONFIG_OPTIONS_MAX]; /* 0: not in the file */
    char values[CLI_CONFIG_OPTIONS_MAX][PATH_MAX];
};

/* Reads a file into a zeroed struct. The path is retained. Returns false and errno on failure. */
bool cli_config_read(struct cli_config *config, const char *path);

/* Calls `parser` for each setting, in the order of the file. Values are retained by `config`. After a mistake, ends the
 * process as cli_misuse does; so does the parser, and both name the line.
 *
 * `options` are the names that the file may use, each once and in full. A flag takes no value, or true, yes, on, 1 and
 * their opposites. The value of an option whose argument is named FILE or DIR is a path. A relative one begins at the
 * file's folder, or at the working directory if the file is a pipe. */
void cli_config_apply(struct cli_config *config, const struct argp_option *options, argp_parser_t parser,
                      struct argp_state *state);

#endif
