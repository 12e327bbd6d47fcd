/* Chooses and writes the entry for --raw. A replaced one counts only if no other matches. */
#ifndef LOG_RAW_H
#define LOG_RAW_H

#include "log_print.h"

/* An all-zero struct has no entry. */
struct log_raw {
    uint64_t matches;
    uint64_t replaced;
    dgraft_term term;
    dgraft_index index;
    const char *status_name;
    enum inspect_status status;
    enum log_condition condition;
    uint8_t *bytes; /* the caller frees them */
    size_t size;
};

/* Keeps the value of a PUT, or the bytes of any other entry. Returns false if there is no memory. */
bool log_raw_add(struct log_raw *chosen, const struct log_line *line);

/* Returns false, after a message, unless one entry matched and a script may use its bytes. */
bool log_raw_write(const struct log_raw *chosen, const struct log_options *options, const char *path);

#endif
