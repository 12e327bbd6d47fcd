/* Chooses the reader for whom error messages word their advice. A remedy names the functions and options of node.h, or
 * those of replica.h once the process has used that header. Most programs need nothing from here. */
#ifndef DGRAFT_ADVICE_H
#define DGRAFT_ADVICE_H

#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Advice for a process that has too many files open. */
#define DGRAFT_ADVICE_FILES "let this process open more files: `ulimit -n`, or LimitNOFILE= of its service"

/* The names that one kind of reader can use. */
struct dgraft_words;

/* Return the words for users of node.h, and for users of replica.h. */
const struct dgraft_words *dgraft_words_for_node(void);
const struct dgraft_words *dgraft_words_for_replica(void);

/* Makes this process's messages use these words from now on. They are retained. Any thread may call it. */
void dgraft_use_words(const struct dgraft_words *words);

#ifdef __cplusplus
}
#endif
#endif
