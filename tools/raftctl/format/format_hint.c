/* The hint has up to three steps: make the other members, start this one, and add it. */
#include "format_hint.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/local_instance.h"
#include "wire/advice/words.h"
#include "wire/transport/tcp/tcp_address.h"
#include "wire/transport/without_key.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A time such as "5m" is another entry in each run, and so are the files of a node that runs. */
static void print_others(const struct format_arguments *arguments, dgraft_index restored)
{
    if (arguments->join != NULL || arguments->members.count == 1) {
        return;
    }
    if (arguments->from.path == NULL) {
        (void)fputs("format the other members with the same --cluster and --members; then ", stdout);
        return;
    }

    (void)fputs("make the other members from copies of the same files, changing only DIR and --node", stdout);
    if (arguments->from.last_time_ns != 0 || arguments->from.last_index != 0) {
        (void)printf(", and with --to %" PRIu64, restored);
    }
    (void)fputs("; then ", stdout);
}

/* Returns false if the packaged unit does not use this directory, or if systemd allows no instance of that name. */
static bool find_unit(const char *directory, char name[NAME_MAX])
{
    char path[PATH_MAX];
    if (realpath(directory, path) == NULL || strncmp(path, INSTANCE_DATA "/", sizeof INSTANCE_DATA) != 0) {
        return false;
    }
    (void)snprintf(name, NAME_MAX, "%.*s", NAME_MAX - 1, path + sizeof INSTANCE_DATA);
    return name[strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.@")] == '\0';
}

/* `listen` is NULL if the directory has the node's address. */
static void print_start(const struct format_arguments *arguments, const char *listen)
{
    char unit[NAME_MAX];
    char shown[4 * DGRAFT_ADDRESS_TEXT_BYTES];
    char quoted[CLI_QUOTE_BYTES];
    char key[CLI_QUOTE_BYTES + 8];
    (void)cli_escape_text(listen != NULL ? listen : "", shown, sizeof shown);
    if (arguments->other_program) {
        (void)printf("start your program on it%s%s (replica.h: with %s in `members`, and no older state)",
                     listen != NULL ? ", listening at " : "", shown, listen != NULL ? "this member" : "the same list");
    } else if (find_unit(arguments->directory, unit)) {
        (void)printf("`systemctl start raftd@%s`, which needs " INSTANCE_SETTINGS "/%s.key and %s.conf", unit, unit,
                     unit);
        if (listen != NULL) {
            (void)printf(" with `listen = %s`", shown);
        }
    } else {
        (void)printf("start it with `raftd %s", cli_quote_path(arguments->directory, quoted, sizeof quoted));
        if (listen != NULL) {
            (void)printf(" --listen %s", cli_quote(listen, quoted, sizeof quoted));
        }
        const struct dgraft_member *own = dgraft_members_find(&arguments->members, (dgraft_node_id)arguments->node);
        const char *key_file = client_key_file(arguments->key_file);
        const bool lacks_key = key_file == NULL && listen == NULL &&
                               dgraft_check_port_without_key(own->address, shown, sizeof shown) != DGRAFT_OK;
        (void)printf("%s`%s", lacks_key ? " --key CLUSTERKEY" : client_raftd_key(key_file, key, sizeof key),
                     lacks_key ? " (`raftctl key new CLUSTERKEY` makes one key for all members)" : "");
    }
}

void format_print_hint(const struct format_arguments *arguments, const struct format_join *join, dgraft_index restored)
{
    char directory[1024];
    (void)cli_escape_text(arguments->directory, directory, sizeof directory);
    (void)fputs("next: ", stdout);
    if (join->taken) {
        (void)printf("node %" PRIu64
                     " is a member already. If its disk is lost, remove %s, which holds no data yet, and "
                     "make it with --replace; if this is a new node, make it with another --node\n",
                     arguments->node, directory);
        return;
    }
    if (dgraft_words()->is_database) {
        (void)printf("this is only a part of an SQLite member, and cannot be opened by itself. Make a whole one with "
                     "`" CLI_STUB_PROGRAM " %s`\n",
                     arguments->join != NULL ? "serve" : "restore");
        return;
    }

    char listen[sizeof TCP_LISTEN_SCHEME + DGRAFT_ADDRESS_TEXT_BYTES];
    (void)snprintf(listen, sizeof listen, "%s%s", join->listens_by_tcp ? TCP_LISTEN_SCHEME : "",
                   arguments->replace ? join->address : "HOST:PORT");
    print_others(arguments, restored);
    print_start(arguments, arguments->join != NULL ? listen : NULL);
    if (arguments->replace) {
        (void)fputs("; the leader adds it again by itself: `raftctl member list`\n"
                    "if its address is new, start it with that one, then run `raftctl member move`",
                    stdout);
    } else if (arguments->join != NULL) {
        (void)printf(", then `raftctl member add %" PRIu64 "=HOST:PORT`", arguments->node);
    } else if (arguments->members.count == 1 && !arguments->other_program) {
        (void)fputs("; others join it: `raftctl format --join`, then `raftctl member add`", stdout);
    }
    (void)putchar('\n');
}
