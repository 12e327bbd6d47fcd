/* The subcommands of raftctl. Each gets its own arguments (argv[0] is "raftctl NAME", for messages) and returns the
 * exit code: 0 done and healthy, 1 refused, damaged or unreachable, 2 misuse, 3 a condition has failed. `submit`
 * and `lock` have further codes. */
#ifndef RAFTCTL_COMMANDS_H
#define RAFTCTL_COMMANDS_H

#include <argp.h>

int command_format(int argc, char **argv);
int command_restore(int argc, char **argv);
int command_inspect(int argc, char **argv);
int command_log(int argc, char **argv);
int command_verify(int argc, char **argv);
int command_put(int argc, char **argv);
int command_get(int argc, char **argv);
int command_list(int argc, char **argv);
int command_watch(int argc, char **argv);
int command_delete(int argc, char **argv);
int command_load(int argc, char **argv);
int command_lock(int argc, char **argv);
int command_submit(int argc, char **argv);
int command_query(int argc, char **argv);
int command_status(int argc, char **argv);
int command_serve(int argc, char **argv);
int command_snapshot(int argc, char **argv);
int command_backup(int argc, char **argv);
int command_archive(int argc, char **argv);
int command_transfer(int argc, char **argv);
int command_upgrade(int argc, char **argv);
int command_member(int argc, char **argv);
int command_key(int argc, char **argv);
int command_replay(int argc, char **argv);
int command_decode(int argc, char **argv);

/* Their options, by which raftctl tells the name of a command from the value of an option before it. */
extern const struct argp command_format_argp;
extern const struct argp command_restore_argp;
extern const struct argp command_inspect_argp;
extern const struct argp command_log_argp;
extern const struct argp command_verify_argp;
extern const struct argp command_put_argp;
extern const struct argp command_get_argp;
extern const struct argp command_list_argp;
extern const struct argp command_watch_argp;
extern const struct argp command_delete_argp;
extern const struct argp command_load_argp;
extern const struct argp command_lock_argp;
extern const struct argp command_submit_argp;
extern const struct argp command_query_argp;
extern const struct argp command_status_argp;
extern const struct argp command_serve_argp;
extern const struct argp command_snapshot_argp;
extern const struct argp command_backup_argp;
extern const struct argp command_archive_argp;
extern const struct argp command_transfer_argp;
extern const struct argp command_upgrade_argp;
extern const struct argp command_member_argp;
extern const struct argp command_key_argp;
extern const struct argp command_replay_argp;
extern const struct argp command_decode_argp;

#endif
