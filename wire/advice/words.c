/* Chooses the words of messages that say what to do (advice.h, words.h). */
#include "words.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct joined {
    struct joined *next;
    const char *parts[3];
    char text[];
};

static const struct dgraft_words replica_words = {
    .add_member = "dgraft_replica_add_member",
    .accept_loss = "`accept_loss`",
    .accept_suspect = "`accept_suspect`",
    .backup = "`backup`",
    .limit = "`last_index` or `last_time_ns`",
    .last_index = "a `last_index` of ",
    .skip = "a `skip` of ",
    .timeout = "`timeout_ms`",
    .key = "`key_file`",
    .directory = "`directory`",
    .id = "`id`",
    .members = "`members`",
    .listen = "`listen`",
    .election_timeout = "`election_timeout_ms`",
    .directory_lost = "`directory_lost`",
    .retry = "; the command may have been done: dgraft_replica_retry finds out"};

static const struct dgraft_words *_Atomic words_in_use = &replica_words;
static struct joined *_Atomic all_joined; /* one for each place that has asked, and a few more after a race */

static bool names_commands; /* set before the process has other threads */
static bool is_tool;        /* the same; it stays set while raftctl describes another program's files */
static atomic_bool uses_replica;

void dgraft_advise_commands(void)
{
    names_commands = true;
    is_tool = true;
}

void dgraft_advise_functions(void)
{
    names_commands = false;
}

const char *dgraft_advice(const char *functions, const char *commands)
{
    return names_commands ? commands : functions;
}

void dgraft_remedy_use_replica(void)
{
    atomic_store(&uses_replica, true);
}

const char *dgraft_remedy(const char *node, const char *replica, const char *commands)
{
    return is_tool ? commands : atomic_load(&uses_replica) ? replica : node;
}

void dgraft_use_words(const struct dgraft_words *words)
{
    atomic_store(&words_in_use, words);
}

const struct dgraft_words *dgraft_words(void)
{
    return atomic_load(&words_in_use);
}

const char *dgraft_join_words(const char *before, const char *word, const char *after)
{
    for (const struct joined *known = atomic_load(&all_joined); known != NULL; known = known->next) {
        if (known->parts[0] == before && known->parts[1] == word && known->parts[2] == after) {
            return known->text;
        }
    }

    const size_t size = strlen(before) + strlen(word) + strlen(after) + 1;
    struct joined *made = malloc(sizeof *made + size);
    if (made == NULL) {
        return word;
    }

    *made = (struct joined){atomic_load(&all_joined), {before, word, after}};
    (void)snprintf(made->text, size, "%s%s%s", before, word, after);
    while (!atomic_compare_exchange_weak(&all_joined, &made->next, made)) {
    }
    return made->text;
}
