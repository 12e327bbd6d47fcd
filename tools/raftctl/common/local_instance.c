#include "local_instance.h"
#include "tools/common/cli/cli_config.h"
#include "tools/common/cli/cli_setting.h"
#include "wire/transport/tcp/tcp_address.h"

#include <dgraft/stored_state.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define READS_MAX 30u /* a running node may replace its snapshot during a read */

/* Returns how many there are, and names one. */
static unsigned count_instances(const char *settings, const char *data, char name[NAME_MAX + 1])
{
    char path[PATH_MAX];
    glob_t found = {.gl_pathc = 0};
    unsigned count = 0;

    (void)snprintf(path, sizeof path, "%s/%s", settings, "*.conf");
    (void)glob(path, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *file = found.gl_pathv[i] + strlen(settings) + 1;
        const int length = (int)(strlen(file) - strlen(".conf"));
        (void)snprintf(path, sizeof path, "%s/%.*s", data, length, file);
        if (access(path, F_OK) == 0) {
            (void)snprintf(name, NAME_MAX + 1, "%.*s", length, file);
            count++;
        }
    }

    globfree(&found);
    return count;
}

/* Takes the address that this option has in the configuration file, if any. A wildcard is reached by loopback. */
static bool take_address(const struct cli_config *config, const char *option, struct local_instance *instance)
{
    struct cli_text text = cli_text_open(config->bytes, config->size);
    struct cli_line line;
    struct cli_setting setting;

    while (cli_text_line(&text, &line)) {
        if (cli_setting_parse(&line, &setting) != NULL || strcmp(setting.name, option) != 0) {
            continue;
        }
        const char *value = dgraft_after_scheme(setting.value, TCP_LISTEN_SCHEME); /* UDP works here, too */
        if (value[0] == '\0') {
            return false;
        }
        const char *host = strncmp(value, "0.0.0.0:", 8) == 0 ? "127.0.0.1"
                           : strncmp(value, "[::]:", 5) == 0  ? "[::1]"
                                                              : "";
        (void)snprintf(instance->servers, sizeof instance->servers, "%s%s", host,
                       host[0] != '\0' ? strrchr(value, ':') : value);
        return true;
    }
    return false;
}

/* All members are asked, because the local one may be down. */
static bool take_members(const char *directory, struct local_instance *instance)
{
    static struct dgraft_members members;
    struct dgraft_why why = {.text = ""};
    size_t used = 0;

    members.count = 0;
    for (unsigned tries = 0; members.count == 0 && tries < READS_MAX; tries++) {
        if (dgraft_stored_members(dgraft_fs_posix(), directory, &members, &why) != DGRAFT_OK) {
            members.count = 0;
        }
    }

    for (uint32_t i = 0; i < members.count; i++) {
        used += (size_t)snprintf(instance->servers + used, sizeof instance->servers - used, "%s%s", i > 0 ? "," : "",
                                 members.items[i].address);
    }
    return used > 0;
}

bool local_instance_find(const char *settings, const char *data, struct local_instance *instance)
{
    static struct cli_config config;
    static char file[PATH_MAX];
    char directory[PATH_MAX];
    const unsigned count = count_instances(settings, data, instance->name);

    instance->why[0] = '\0';
    if (count > 1) {
        (void)snprintf(instance->why, sizeof instance->why, "this machine has %u instances of raftd", count);
    }
    if (count != 1) {
        return false;
    }

    (void)snprintf(instance->key_file, sizeof instance->key_file, "%s/%s.key", settings, instance->name);
    if (access(instance->key_file, F_OK) != 0) {
        instance->key_file[0] = '\0';
    }

    (void)snprintf(file, sizeof file, "%s/%s.conf", settings, instance->name);
    (void)snprintf(directory, sizeof directory, "%s/%s", data, instance->name);
    (void)snprintf(instance->why, sizeof instance->why, "the files of raftd@%s %s", instance->name,
                   access(directory, R_OK) == 0 ? "name no address" : "can be read only by root");
    memset(&config, 0, sizeof config);
    return cli_config_read(&config, file) &&
           (take_address(&config, "listen-clients", instance) || take_members(directory, instance) ||
            take_address(&config, "listen", instance));
}
