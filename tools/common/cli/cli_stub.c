#include "cli_stub.h"
#include "cli_words.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool cli_stub_is_recognized(const uint8_t *bytes, size_t size)
{
    struct cli_text text = cli_text_open(bytes, size);
    struct cli_line line;
    struct cli_setting setting;
    while (cli_text_line(&text, &line) && cli_setting_parse(&line, &setting) == NULL) {
        if (strcmp(setting.name, CLI_STUB_PROGRAM) == 0) {
            return true;
        }
    }
    return false;
}

/* A pipe is not opened, because its bytes would be lost. */
static size_t read_beginning(const char *path, uint8_t bytes[CLI_STUB_BYTES_MAX])
{
    struct stat found;
    const int file = stat(path, &found) == 0 && S_ISREG(found.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) {
        return 0;
    }
    const ssize_t size = pread(file, bytes, CLI_STUB_BYTES_MAX, 0);
    (void)close(file);
    return size > 0 ? (size_t)size : 0;
}

bool cli_stub_is_at(const char *path)
{
    uint8_t bytes[CLI_STUB_BYTES_MAX];
    return cli_stub_is_recognized(bytes, read_beginning(path, bytes));
}

bool cli_stub_read(const char *path, struct cli_stub *stub)
{
    uint8_t bytes[CLI_STUB_BYTES_MAX];
    char real[PATH_MAX];
    struct cli_line line;
    struct cli_setting setting;
    const size_t size = read_beginning(path, bytes);
    if (!cli_stub_is_recognized(bytes, size) || realpath(path, real) == NULL) {
        return false;
    }

    strrchr(real, '/')[1] = '\0';
    stub->members[0] = stub->key_file[0] = '\0';
    for (struct cli_text text = cli_text_open(bytes, size); cli_text_line(&text, &line);) {
        if (cli_setting_parse(&line, &setting) != NULL || !setting.has_value || setting.value[0] == '\0') {
            continue;
        }
        if (strcmp(setting.name, "members") == 0) {
            (void)snprintf(stub->members, sizeof stub->members, "%s", setting.value);
        } else if (strcmp(setting.name, "key") == 0) {
            (void)snprintf(stub->key_file, sizeof stub->key_file, "%s%s", setting.value[0] == '/' ? "" : real,
                           setting.value);
        }
    }
    return true;
}

bool cli_stub_find_replica(const char *path, char replica[PATH_MAX])
{
    char real[PATH_MAX];
    if (cli_stub_is_at(path)) { /* SQLite follows a symbolic link */
        return realpath(path, real) != NULL &&
               snprintf(replica, PATH_MAX, "%s" CLI_STUB_DIRECTORY_SUFFIX "/" CLI_STUB_REPLICA_NAME, real) < PATH_MAX;
    }
    const char *suffix = strrchr(path, '.');
    return suffix != NULL &&
           (strcmp(suffix, CLI_STUB_DIRECTORY_SUFFIX) == 0 || strcmp(suffix, CLI_STUB_DIRECTORY_SUFFIX "/") == 0) &&
           snprintf(replica, PATH_MAX, "%.*s" CLI_STUB_DIRECTORY_SUFFIX "/" CLI_STUB_REPLICA_NAME, (int)(suffix - path),
                    path) < PATH_MAX &&
           access(replica, F_OK) == 0;
}

void cli_stub_use_words(void)
{
    if (dgraft_words() != &cli_sqlite_option_words) {
        dgraft_use_words(&cli_sqlite_setting_words);
    }
}

void cli_stub_use_options(void)
{
    dgraft_use_words(&cli_sqlite_option_words);
}

void cli_stub_note_program(const char *program)
{
    if (program != NULL && strcmp(program, CLI_STUB_PROGRAM) == 0) {
        cli_stub_use_words();
    }
}
