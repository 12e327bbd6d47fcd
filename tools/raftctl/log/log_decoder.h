/* Runs the user's program that turns commands into text. It gets the line "INDEX TAG HEX" for each command, and answers
 * with one line. */
#ifndef LOG_DECODER_H
#define LOG_DECODER_H

#include "log_filter.h"

#include <sys/types.h>

#define LOG_DECODER_WORDS_MAX        64u
#define LOG_DECODER_ANSWER_BYTES_MAX (16u << 20)

struct log_decoder {
    pid_t process; /* 0: it does not run */
    int input;
    int output;
    uint64_t timeout_ns; /* for each answer */
    bool failed;
    char *answer;
};

/* Splits a command in place into words, at spaces. Quotes and backslashes work as in a shell; nothing is expanded.
 * `words` ends with NULL. Returns false if there is no word, too many, or a quote is not closed. */
bool log_decoder_split(char *command, char *words[LOG_DECODER_WORDS_MAX + 1]);

/* Starts the program. Returns false, after a message, if that fails. */
bool log_decoder_start(struct log_decoder *decoder, char *const *words, uint64_t timeout_ns);

/* Returns a view of the answer without its newline; NULL if it is empty. If the program hangs, ends or prints too much,
 * says so once, ends it, and returns NULL from then on. */
const uint8_t *log_decoder_ask(struct log_decoder *decoder, const struct log_entry *entry, size_t *size);

/* Closes the program's input and waits for its end. Returns false if it failed at any time. */
bool log_decoder_stop(struct log_decoder *decoder);

#endif
