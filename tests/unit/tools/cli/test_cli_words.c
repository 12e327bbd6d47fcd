/* The tables of words: each is complete, and names only what its reader has. */
#include "tools/common/cli/cli_words.h"

#include <criterion/criterion.h>
#include <stddef.h>
#include <string.h>

enum { WORDS = offsetof(struct dgraft_words, has_from_state) / sizeof(const char *) };

static const char *word_at(const struct dgraft_words *words, size_t i)
{
    const char *word;
    memcpy(&word, (const char *)words + i * sizeof word, sizeof word);
    return word;
}

/* Expects that every word is there, and that none contains a text of the list, which ends with NULL. */
static void expect_without(const struct dgraft_words *words, const char *const *texts)
{
    for (size_t i = 0; i < WORDS; i++) {
        cr_assert_not_null(word_at(words, i), "word %zu is missing", i);
        for (const char *const *text = texts; *text != NULL; text++) {
            cr_assert_null(strstr(word_at(words, i), *text), "%s", word_at(words, i));
        }
    }
}

Test(words, are_complete_and_name_only_what_their_reader_has)
{
    expect_without(dgraft_words_for_node(), (const char *[]){"raftctl member", "raftctl format", "--listen", NULL});
    expect_without(dgraft_words_for_replica(),
                   (const char *[]){"dgraft_node_", "dgraft_restore", "DGRAFT_", "raftctl format", "--listen", NULL});
    expect_without(&cli_raftd_words, (const char *[]){"dgraft_", "dgraft-sqlite", "`listen`", NULL});
    expect_without(&cli_other_program_words, (const char *[]){"dgraft-sqlite", "raftctl list", NULL});
    expect_without(&cli_sqlite_setting_words,
                   (const char *[]){"dgraft_", "raftctl format", "raftctl restore", "--listen", "carrier", NULL});
    expect_without(&cli_sqlite_option_words,
                   (const char *[]){"dgraft_", "raftctl format", "raftctl restore", "`listen`", "carrier", NULL});
}

Test(words, are_those_of_a_node_until_a_replica_is_used)
{
    cr_assert_eq(dgraft_words(), dgraft_words_for_node());
    dgraft_words_prefer_replica();
    cr_assert_eq(dgraft_words(), dgraft_words_for_replica());
}

Test(words, that_were_chosen_stay_when_a_replica_is_used)
{
    dgraft_use_words(&cli_sqlite_setting_words);
    dgraft_words_prefer_replica();
    cr_assert_eq(dgraft_words(), &cli_sqlite_setting_words);
}

Test(sentences, last_and_are_stored_once)
{
    const char *first = dgraft_sentence("set %s", "a");
    for (int i = 0; i < 1000; i++) {
        cr_assert_str_eq(dgraft_sentence("set %s", "b"), "set b");
    }
    cr_assert_eq(dgraft_sentence("%s a", "set"), first);
    cr_assert_str_eq(first, "set a");
    cr_assert_str_eq(dgraft_sentence("set %s", "c"), "set c");
}
