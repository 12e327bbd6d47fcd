/* The words for users of node.h and of replica.h, and the choice among all tables (words.h). */
#include "words.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define FROM_STATE_TEXT "make a new directory from the state, with dgraft_replica_restore and `from_state`"

/* What the two headers call alike, and the names in messages that only replica.h gives. */
#define LIBRARY_WORDS                                                                                                  \
    .replace_node_end = "", .restore_to = "`last_index = ",                                                            \
    .restore_diverged = "start each member once without `digest`, do a command, and save on each",                     \
    .keep_stored =                                                                                                     \
        "the stored state may be the last copy of the data: keep it, move the directory aside, and " FROM_STATE_TEXT,  \
    .accept_loss = "`accept_loss`", .accept_suspect = "`accept_suspect`", .backup = "`backup`",                        \
    .limit = "`last_index` or `last_time_ns`", .last_index = "a `last_index` of ", .skip = "a `skip` of ",             \
    .directory = "`directory`", .directory_lost = "`directory_lost`", .id = "`id`", .members = "`members`",            \
    .key = "`key_file`", .listen = "`listen`", .listen_clients = "`listen_clients`", .timeout = "`timeout_ms`",        \
    .show_data = "`raftctl log DIR`", .servers = "`servers`", .client_key = "`key_file`",                              \
    .is_server_up = "is raftd running there", .back_up = "", .move_member = "", .tcp_with_nng = "",                    \
    .without_udp = " (without UDP, set `carrier`)",                                                                    \
    .retry = "; the command may have been done: dgraft_replica_retry finds out"

static const struct dgraft_words node_words = {
    LIBRARY_WORDS,
    .replace = "dgraft_node_format_replacement",
    .replace_node = "dgraft_node_format_replacement for node ",
    .rescue = "dgraft_stored_state_load, then dgraft_restore",
    .restore = "dgraft_restore",
    .restore_stored = "make a new one from the data with dgraft_restore",
    .use_udp = "DGRAFT_CARRIER_UDP",
    .election_timeout = "`election_timeout_ns` set to ",
    .election_timeout_zeros = "000000",
    .add_member = "dgraft_node_change",
    .force = "`force`, or raftctl's --force,",
    .inspect = "dgraft_inspect",
    .at_address = " with `listen` set to its address",
    .give_save = ": give it `snapshot` and `restore`",
    .load_failed = ", or the state machine has failed",
};

static const struct dgraft_words replica_words = {
    LIBRARY_WORDS,
    .replace = "`directory_lost`",
    .replace_node = "`directory_lost` for node ",
    .rescue = "dgraft_replica_restore with `accept_loss`",
    .restore = "dgraft_replica_restore",
    .restore_stored = FROM_STATE_TEXT,
    .use_udp = "UDP (no `carrier`)",
    .election_timeout = "`election_timeout_ms` set to ",
    .election_timeout_zeros = "",
    .add_member = "dgraft_replica_add_member",
    .force = "raftctl's --force",
    .inspect = "`raftctl inspect`",
    .at_address = "", /* it is in `members` */
    .give_save = ": give it `save` and `load`",
    .load_failed = ", or `load` has failed",
    .has_from_state = true,
};

static const struct dgraft_words *_Atomic chosen; /* NULL: nothing is chosen yet */

const struct dgraft_words *dgraft_words_for_node(void)
{
    return &node_words;
}

const struct dgraft_words *dgraft_words_for_replica(void)
{
    return &replica_words;
}

void dgraft_use_words(const struct dgraft_words *words)
{
    atomic_store(&chosen, words);
}

void dgraft_words_prefer_replica(void)
{
    const struct dgraft_words *none = NULL;
    (void)atomic_compare_exchange_strong(&chosen, &none, &replica_words);
}

const struct dgraft_words *dgraft_words(void)
{
    const struct dgraft_words *words = atomic_load(&chosen);
    return words != NULL ? words : &node_words;
}

/* A sentence is often made when memory is short, so its space is static. Unused pages of it cost nothing. */
enum {
    SENTENCE_BYTES = 512, /* as DGRAFT_WHY_BYTES, which must hold it */
    SENTENCES_MAX = 128   /* about 30 remedies are made so, and raftctl uses up to three tables */
};
static struct sentence {
    atomic_bool is_written;
    char text[SENTENCE_BYTES];
} sentences[SENTENCES_MAX];
static atomic_uint sentences_taken;

const char *dgraft_sentence(const char *format, ...)
{
    char text[SENTENCE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);

    /* Threads that race may store the same text twice. */
    for (unsigned i = 0; i < SENTENCES_MAX; i++) {
        struct sentence *sentence = &sentences[i];
        unsigned taken = i;
        if (atomic_compare_exchange_strong(&sentences_taken, &taken, i + 1)) {
            memcpy(sentence->text, text, strlen(text) + 1);
            atomic_store(&sentence->is_written, true);
            return sentence->text;
        }
        if (atomic_load(&sentence->is_written) && strcmp(sentence->text, text) == 0) {
            return sentence->text;
        }
    }
    return "see dgraft's manual";
}

const char *dgraft_words_last_copy(void)
{
    return dgraft_sentence("this process may hold the last copy of the data: %skeep it running until `raftctl status` "
                           "says that another member has the data",
                           dgraft_words()->back_up);
}
