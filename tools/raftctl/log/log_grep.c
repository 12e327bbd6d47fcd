/* Searches entries for the text of --grep (log_grep.h). */
#include "log_grep.h"

#include "wire/posix/min_max.h"

#include <stdlib.h>

/* All that a line adds to an entry's bytes, except escapes and hexadecimal digits. A test searches for each part of
 * each kind of line, and fails if something is missing here. */
#define SEPARATORS " =/,()\\"
#define NUMERALS   "0123456789-:.TZ"
static const char words[] = "COMMAND NOOP MEMBERSHIP SESSION ok uncommitted replaced duplicate rejected unverified "
                            "damaged failed unknown PUT DELETE IF ABSENT: EQUAL: put delete bytes OPEN for unused "
                            "CLOSE UPGRADE to version learner staying outgoing";

/* Returns how many of a word's first characters may be the end of an escape, or a byte in hexadecimal. */
static size_t escape_length(const char *word)
{
    const size_t x = word[0] == 'x' ? 1 : 0;
    const size_t digits = strspn(word + x, "0123456789abcdef");
    return strspn(word, "ntr") > 0 ? 1 : x + dgraft_min_size(digits, 2);
}

struct log_filter log_grep_needle(const struct log_options *options)
{
    struct log_filter needle = {.text = NULL};
    const char *word = options->filter.text != NULL && options->decoder == NULL ? options->filter.text : "";
    while (*word != '\0') {
        const size_t length = strcspn(word, SEPARATORS);
        const size_t skipped = escape_length(word);
        if (length - skipped > needle.text_bytes && strspn(word, NUMERALS) < length &&
            memmem(words, sizeof words, word, length) == NULL) {
            needle.text = word + skipped;
            needle.text_bytes = length - skipped;
        }
        word += length + strspn(word + length, SEPARATORS);
    }
    return needle;
}

bool log_grep_matches(const struct log_filter *filter, const struct log_line *line)
{
    if (log_filter_finds(filter, line->entry.bytes, line->entry.size) ||
        (line->decoded != NULL && log_filter_finds(filter, line->decoded, line->decoded_bytes))) {
        return true;
    }
    char *text =
        strspn(filter->text, "0123456789") == filter->text_bytes ? log_line_content(line) : log_line_text(line, 0);
    const bool found = text == NULL || strstr(text, filter->text) != NULL; /* a lack of memory must hide nothing */
    free(text);
    return found;
}
