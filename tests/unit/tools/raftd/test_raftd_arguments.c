/* What raftd reads from a configuration file, as editors save it. raftctl_misuse.sh has the mistakes. */
#include "tools/raftd/raftd_arguments.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uchar.h>
#include <unistd.h>

static struct cli_config config;

static struct raftd_arguments parse(const void *bytes, size_t size, char **argv)
{
    struct raftd_arguments arguments;
    int argc = 0;
    while (argv[argc] != NULL) {
        argc++;
    }
    memset(&config, 0, sizeof config);
    config.path = "etc/raftd.conf";
    config.folder_length = strlen("etc/");
    config.size = size;
    memcpy(config.bytes, bytes, size);
    raftd_arguments_parse_with(&config, argc, argv, &arguments);
    return arguments;
}

static void expect_sample(const void *bytes, size_t size)
{
    const struct raftd_arguments arguments = parse(bytes, size, (char *[]){(char[]){"raftd"}, NULL});
    cr_assert_str_eq(arguments.directory, "/caf\u00e9 \U0001F4BE");
    cr_assert_str_eq(arguments.key_file, "etc/a #1");
    cr_assert_eq(arguments.election_ns, 1500000000);
    cr_assert(arguments.verbose);
}

Test(config, is_read_however_it_was_typed)
{
#define DIR "/caf\u00e9 \U0001F4BE"
    static const char *const files[] = {
        "directory = " DIR "\nkey = \"a #1\"\nelection-timeout = 1.5s\nverbose\n",
        "\ufeffdirectory=" DIR "\r\n\r\nkey 'a #1'\r\n--election-timeout=1500\r\n--verbose",
        "# caf\xe9\r\tDirectory:\t" DIR "  \rkey = 'a #1'# it's\rELECTION_TIMEOUT 1500 MS # \x93\rverbose = Yes\r",
        "directory\u00a0=\u00a0" DIR "\u00a0\nkey = \u201ca #1\u201d\n\u2013election\u2011timeout 1.5\u202fs\u200b\n"
        "\ufeffverbose # appended\n",
        "directory \u201e" DIR "\u201c\n \nkey \u2018a #1\u2019\nelection-timeout \"1s 500ms\"\nverbose on\n\n\n"};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        expect_sample(files[i], strlen(files[i]));
    }
}

Test(config, is_read_in_utf16_of_both_byte_orders)
{
    static const char16_t file[] = u"\ufeffdirectory " DIR "\r\nkey '"
                                   "a #1'\r\nelection-timeout 1.5s\r\nverbose";
    uint8_t bytes[sizeof file - 2];
    for (size_t big = 0; big < 2; big++) {
        for (size_t i = 0; i < sizeof bytes; i++) {
            bytes[i] = (uint8_t)(i % 2 == big ? file[i / 2] : file[i / 2] >> 8);
        }
        expect_sample(bytes, sizeof bytes);
        expect_sample(bytes + 2, sizeof bytes - 2); /* without the mark */
    }
}

Test(config, gives_way_to_the_command_line)
{
    static const char file[] = "directory a\nkey b\nrecord c#d\nstore-mib 1G\ncarrier BUS\ncheck-invariants no\n";
    char *argv[] = {(char[]){"raftd"},
                    (char[]){"--key=k"},
                    (char[]){"n1"},
                    (char[]){"--store=512M"},
                    (char[]){"--config=etc/raftd.conf"},
                    NULL};
    const struct raftd_arguments arguments = parse(file, strlen(file), argv);
    cr_assert_str_eq(arguments.directory, "n1");
    cr_assert_str_eq(arguments.key_file, "k");
    cr_assert_str_eq(arguments.record, "etc/c#d");
    cr_assert_eq(arguments.store_mib, 512);
    cr_assert_eq(arguments.carrier, DGRAFT_CARRIER_BUS);
    cr_assert_not(arguments.check_invariants);
}

Test(config, has_paths_from_its_folder_unless_it_is_a_pipe)
{
    char path[] = "/tmp/raftd-config-XXXXXX";
    int ends[2];
    const int file = mkstemp(path);
    cr_assert(file >= 0 && cli_config_read(&config, path) && unlink(path) == 0 && close(file) == 0);
    cr_assert_eq(config.folder_length, strlen("/tmp/"));
    cr_assert(pipe(ends) == 0 && write(ends[1], "verbose", 7) == 7 && close(ends[1]) == 0);
    (void)snprintf(path, sizeof path, "/dev/fd/%d", ends[0]);
    cr_assert(cli_config_read(&config, path) && config.size == 7 && config.folder_length == 0);
}
