/* The words in which the library's messages advise operators (wire/advice/words.h). */
#ifndef CLI_WORDS_H
#define CLI_WORDS_H

#include "wire/advice/words.h"

extern const struct dgraft_words cli_raftd_words;          /* of raftd, and of raftctl about raftd */
extern const struct dgraft_words cli_other_program_words;  /* of raftctl about another program's files */
extern const struct dgraft_words cli_sqlite_setting_words; /* of the extension, and of raftctl about it */
extern const struct dgraft_words cli_sqlite_option_words;  /* of dgraft-sqlite */

#endif
