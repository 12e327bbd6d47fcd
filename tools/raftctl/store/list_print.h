/* Writes keys and values for `raftctl list`. */
#ifndef LIST_PRINT_H
#define LIST_PRINT_H

#include "tools/common/kv/kv_items.h"

#include <stdio.h>

enum list_form {
    LIST_FORM_LINES = 0, /* one key per line, escaped */
    LIST_FORM_ZEROS = 1, /* each key unchanged, followed by a zero byte */
    LIST_FORM_JSON = 2   /* one object per line */
};

/* Writes a pair; `sizes`: with the value's size instead of the value. Returns false if writing fails. */
bool list_print(FILE *stream, enum list_form form, bool sizes, const struct kv_pair *pair);

#endif
