#include "cli_words.h"

#include "cli_stub.h"

#define NO_BACKUP_TEXT ". If no backup can be made, restore a member's directory"
#define RAFTCTL_RESCUE "`raftctl restore NEWDIR --from DIR --accept-loss`"
#define SQLITE_RESCUE  "`" CLI_STUB_PROGRAM " restore DATABASE NEW --accept-loss`"
#define SQLITE_REPLACE                                                                                                 \
    "`" CLI_STUB_PROGRAM " serve --as-owner --directory-lost DATABASE` (without the old " CLI_STUB_REPLICA_NAME "/)"
#define KEEP_DIRECTORY_TEXT "keep the directory, and make a new cluster from a backup or from what is left: "

/* Every operator has raftctl, and the restores of raftctl and dgraft-sqlite have the same options. */
#define OPERATOR_WORDS                                                                                                 \
    .accept_loss = "--accept-loss", .accept_suspect = "--accept-suspect", .backup = "--backup", .limit = "--to",       \
    .last_index = "--to ", .skip = "--skip ", .directory = "the path", .election_timeout_zeros = "",                   \
    .add_member = "`raftctl member add`", .inspect = "`raftctl inspect`", .servers = "--servers",                      \
    .client_key = "--key FILE or DGRAFT_KEY", .is_server_up = "is a node running there that answers raftctl",          \
    .give_save = "", .load_failed = "", .move_member = " with `raftctl member move`", .retry = ""

/* The options of a member appear in messages only if it runs in this process, so both tables have those of raftd. */
#define RAFTCTL_WORDS                                                                                                  \
    .replace = "`raftctl format --replace`", .replace_node = "`raftctl format DIR --node ",                            \
    .replace_node_end = " --replace SERVERS`", .restore = "`raftctl restore`",                                         \
    .restore_to = "`raftctl restore NEWDIR --from DIR --to ",                                                          \
    .restore_diverged = "restore a `raftctl backup --force` with --accept-suspect" NO_BACKUP_TEXT,                     \
    .restore_stored = "use " RAFTCTL_RESCUE, .keep_stored = KEEP_DIRECTORY_TEXT RAFTCTL_RESCUE,                        \
    .directory_lost = "`raftctl format --replace`", .id = "--node", .members = "--members", .key = "--key",            \
    .listen_clients = "--listen-clients", .use_udp = "--carrier udp", .without_udp = " (without UDP, use --carrier)",  \
    .timeout = "--timeout", .election_timeout = "--election-timeout ", .force = "--force",                             \
    .back_up = "save it with `raftctl backup`, and ", .tcp_with_nng = " (raftd with nng: in --listen-clients)"

const struct dgraft_words cli_raftd_words = {
    OPERATOR_WORDS,
    RAFTCTL_WORDS,
    .rescue = RAFTCTL_RESCUE,
    .listen = "--listen",
    .show_data = "`raftctl list --files DIR`",
    .at_address = " with --listen and its address",
};

/* raftctl copies such data only if the log is intact, and cannot tell which header that program uses. */
const struct dgraft_words cli_other_program_words = {
    OPERATOR_WORDS,
    RAFTCTL_WORDS,
    .rescue = RAFTCTL_RESCUE ", or your program's dgraft_replica_restore or dgraft_restore",
    .listen = "`listen`",
    .show_data = "`raftctl log DIR`",
    .at_address = " (on node.h, with `listen` set to its address)",
};

/* Its members use only UDP, and take their addresses from their settings. A single one answers no raftctl. */
#define SQLITE_WORDS                                                                                                   \
    .replace = SQLITE_REPLACE, .replace_node = SQLITE_REPLACE " for node ", .replace_node_end = "",                    \
    .rescue = SQLITE_RESCUE, .restore = "`" CLI_STUB_PROGRAM " restore`",                                              \
    .restore_to = "`" CLI_STUB_PROGRAM " restore DATABASE NEW --to ",                                                  \
    .restore_diverged =                                                                                                \
        "give a `raftctl backup --force` to `" CLI_STUB_PROGRAM " restore --accept-suspect`" NO_BACKUP_TEXT,           \
    .restore_stored = "use " SQLITE_RESCUE, .keep_stored = KEEP_DIRECTORY_TEXT SQLITE_RESCUE, .use_udp = "UDP",        \
    .without_udp = "", .timeout = "`wait_ms`", .force = "raftctl's --force", .show_data = "`raftctl log`",             \
    .at_address = "", .back_up = "", .tcp_with_nng = "", .is_database = true

const struct dgraft_words cli_sqlite_setting_words = {
    OPERATOR_WORDS,
    SQLITE_WORDS,
    .directory_lost = "directory_lost=1",
    .id = "`id`",
    .members = "`members`",
    .key = "`key`",
    .listen = "`listen`",
    .listen_clients = "`listen`",
    .election_timeout = "`election_timeout_ms` set to ",
};

const struct dgraft_words cli_sqlite_option_words = {
    OPERATOR_WORDS,
    SQLITE_WORDS,
    .directory_lost = "--directory-lost",
    .id = "--id",
    .members = "--members",
    .key = "--key",
    .listen = "--listen",
    .listen_clients = "--listen",
    .election_timeout = "--election-timeout-ms ",
};
