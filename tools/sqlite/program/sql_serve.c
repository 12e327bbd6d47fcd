/* `dgraft-sqlite serve`: is the member until a signal ends it. */
#include "sql_process.h"
#include "sql_program.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

static volatile sig_atomic_t ending;

static void note_signal(int number)
{
    ending = number;
}

static bool ensure_card(const char *path, const struct sql_card *card, struct sql_why *why)
{
    char directory[PATH_MAX];
    struct stat found;
    const bool has_directory = access(sql_member_directory(path, directory), F_OK) == 0;
    if (stat(path, &found) == 0 && found.st_size > 0) {
        struct sql_card stored = {{NULL}};
        const bool valid = sql_card_read(path, &stored, why);
        sql_card_clear(&stored);
        return valid;
    }
    if (has_directory) {
        return SQL_FAIL(why, false, SQL_NO_CARD_TEXT, directory);
    }
    if (card->values[SQL_SETTING_ID] == NULL && card->values[SQL_SETTING_MEMBERS] == NULL) {
        return SQL_FAIL(why, false, "there is no such database; to make one, give --id and --members");
    }
    return sql_card_check_new(card, why) && sql_card_write(path, 0644, card, why);
}

bool sql_program_serve(const struct sql_arguments *arguments, struct sql_why *why)
{
    const struct sql_start start = {arguments->paths[0], &arguments->card, arguments->directory_lost, &ending};
    struct sql_queue *queue = NULL;
    (void)signal(SIGINT, note_signal);
    (void)signal(SIGTERM, note_signal);
    (void)signal(SIGHUP, SIG_IGN); /* as raftd, it outlives its terminal */
    (void)signal(SIGPIPE, SIG_IGN);
    int code = ensure_card(start.path, start.corrections, why) ? sql_member_find(&start, &queue, why) : SQLITE_CANTOPEN;
    if (code == SQLITE_BUSY) {
        sql_log(SQLITE_NOTICE, start.path, "another process is the member; waiting for it to end");
    }
    while (code == SQLITE_BUSY && !ending) {
        sql_pause_ms(20);
        code = sql_member_find(&start, &queue, why);
    }
    if (code == SQLITE_OK) {
        sql_explain(why, "member %u is ready", queue->cluster->id);
        sql_log(SQLITE_NOTICE, start.path, why->text);
    }
    while (code == SQLITE_OK && !ending) {
        sql_pause_ms(1000);
    }
    sql_member_close_all();
    return ending != 0;
}
