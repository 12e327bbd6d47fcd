/* Suggests what a mistyped name may have meant. */
#ifndef CLI_NEAREST_H
#define CLI_NEAREST_H

#include <stddef.h>

#define CLI_NEAREST_BYTES 160u

/* Writes "; did you mean `A` or `B`?" with up to three of the names that are most similar to a word, each after
 * `prefix`; "" if none is similar. Letter case is ignored, and so are names that are NULL. Returns text. */
const char *cli_nearest(const char *word, const char *const *names, size_t count, const char *prefix,
                        char text[CLI_NEAREST_BYTES]);

#endif
