/* Chooses the words of messages that say what to do. A program that embeds dgraft has functions and options for it, and
 * an operator of raftd has commands. */
#ifndef DGRAFT_ADVICE_H
#define DGRAFT_ADVICE_H

#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* What to do when a process has too many files open. */
#define DGRAFT_ADVICE_FILES "let this process open more files: `ulimit -n`, or LimitNOFILE= of its service"

/* What to do when a running node has lost its files. The node cannot know what the other members still have. */
#define DGRAFT_ADVICE_LAST_COPY                                                                                        \
    dgraft_advice("the memory of this process may hold the last copy of the data: keep it running until another "      \
                  "member leads and has all that this one has applied",                                                \
                  "this process may hold the last copy of the data: save it with `raftctl backup`, and keep it "       \
                  "running until `raftctl status` says that another node has the data")

/* Ends a string literal of raftd or raftctl with the way to make a new cluster from damaged files. raftctl copies another
 * program's data only if its log is intact, and cannot tell which header that program uses. */
#define DGRAFT_ADVICE_RESCUE(before)                                                                                   \
    dgraft_advice(before "`raftctl restore NEWDIR --from DIR --accept-loss`, or your program's "                       \
                         "dgraft_replica_restore or dgraft_restore",                                                   \
                  before "`raftctl restore NEWDIR --from DIR --accept-loss`")

/* Lets this process's messages name the commands of raftd and raftctl. These two call it first; other programs do
 * not. */
void dgraft_advise_commands(void);

/* Lets them name functions again, as raftctl does while it describes another program's files. No other thread may be
 * running. */
void dgraft_advise_functions(void);

/* Returns `functions`, or `commands` after dgraft_advise_commands. As formats, both take the same arguments. */
__attribute__((format_arg(1), format_arg(2))) const char *dgraft_advice(const char *functions, const char *commands);

#ifdef __cplusplus
}
#endif
#endif
