/* Gives the settings of a file to an argp parser (cli_config.h). */
#include "cli_config.h"

#include "cli_escape.h"
#include "cli_nearest.h"
#include "cli_setting.h"
#include "cli_value.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

bool cli_config_read(struct cli_config *config, const char *path)
{
    struct stat about;
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return false;
    }

    const char *slash = strrchr(path, '/');
    const bool regular = fstat(fileno(file), &about) == 0 && S_ISREG(about.st_mode);
    config->path = path;
    config->folder_length = regular && slash != NULL ? (size_t)(slash + 1 - path) : 0;
    config->size = fread(config->bytes, 1, sizeof config->bytes, file);
    const bool failed = ferror(file) != 0;
    const int error = errno;
    (void)fclose(file);
    errno = error;
    return !failed;
}

static size_t find_option(const struct argp_option *options, const char *name, const struct argp_state *state)
{
    const char *names[CLI_CONFIG_OPTIONS_MAX] = {NULL};
    char escaped[80];
    char nearest[CLI_NEAREST_BYTES];
    size_t count = 0;

    for (; options[count].name != NULL; count++) {
        assert(count < CLI_CONFIG_OPTIONS_MAX);
        names[count] = options[count].name;
        if (strcmp(name, names[count]) == 0) {
            return count;
        }
    }

    cli_misuse(state, "unrecognized option '%s'%s", cli_escape_text(name, escaped, sizeof escaped),
               cli_nearest(name, names, count, "", nearest));
    return 0;
}

static bool is_on(const struct cli_setting *setting, const struct argp_state *state)
{
    static const char *const answers[] = {"true", "false", "yes", "no", "on", "off", "1", "0", NULL};
    return !setting->has_value || cli_value_choice(state, setting->name, setting->value, answers) % 2 == 0;
}

/* Copies a value, and puts the file's folder before a relative path. */
static void keep_value(const struct cli_config *config, const struct argp_option *option, const char *value,
                       char kept[PATH_MAX], const struct argp_state *state)
{
    const bool path = strcmp(option->arg, "FILE") == 0 || strcmp(option->arg, "DIR") == 0;
    const bool relative = path && value[0] != '/' && strcmp(value, "-") != 0;
    if (value[0] == '\0') {
        cli_misuse(state, "%s needs a value; write `%s = %s`", option->name, option->name, option->arg);
    }
    if (path && (value[0] == '~' || value[0] == '$')) {
        cli_misuse(state, "%s begins with %c, which only a shell expands; write the whole path", option->name,
                   value[0]);
    }
    if (snprintf(kept, PATH_MAX, "%.*s%s", relative ? (int)config->folder_length : 0, config->path, value) >=
        PATH_MAX) {
        cli_misuse(state, "%s is a path of more than %d bytes", option->name, PATH_MAX - 1);
    }
}

static void read_setting(const struct cli_line *line, struct cli_setting *setting, const struct argp_state *state)
{
    const char *wrong = cli_setting_parse(line, setting);
    if (line->too_long) {
        cli_misuse(state, "the line has more than %u characters", CLI_TEXT_LINE_MAX);
    } else if (wrong != NULL) {
        cli_misuse(state, "%s", wrong);
    }
}

void cli_config_apply(struct cli_config *config, const struct argp_option *options, argp_parser_t parser,
                      struct argp_state *state)
{
    struct cli_text text = cli_text_open(config->bytes, config->size);
    struct cli_line line;
    struct cli_setting setting;

    cli_misuse_place(config->path, 0);
    if (config->size > CLI_CONFIG_BYTES_MAX) {
        cli_misuse(state, "the file has more than %u KiB; is it a configuration file?", CLI_CONFIG_BYTES_MAX / 1024);
    }

    for (unsigned number = 1; cli_text_line(&text, &line); number++) {
        cli_misuse_place(config->path, number);
        read_setting(&line, &setting, state);
        if (setting.name[0] == '\0') {
            continue;
        }
        const size_t found = find_option(options, setting.name, state);
        const struct argp_option *option = &options[found];
        if (config->lines[found] != 0) {
            cli_misuse(state, "%s is already set in line %u; remove one of them", option->name, config->lines[found]);
        }
        config->lines[found] = number;
        if (option->arg != NULL) {
            keep_value(config, option, setting.value, config->values[found], state);
            (void)parser(option->key, config->values[found], state);
        } else if (is_on(&setting, state)) {
            (void)parser(option->key, NULL, state);
        }
    }
    cli_misuse_place(NULL, 0);
}
