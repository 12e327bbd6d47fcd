/* Chooses the wording of the advice in error messages. Advice for a program that embeds dgraft names functions and
 * options; advice for an operator of raftd names commands. */
#ifndef DGRAFT_ADVICE_H
#define DGRAFT_ADVICE_H

#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Advice for a process that has too many files open. */
#define DGRAFT_ADVICE_FILES "let this process open more files: `ulimit -n`, or LimitNOFILE= of its service"

/* Advice for a running node that has lost its files. It is cautious, because the node cannot know what the other
 * members still have. */
#define DGRAFT_ADVICE_LAST_COPY                                                                                        \
    dgraft_advice("the memory of this process may hold the last copy of the data: keep it running until another "      \
                  "member leads and has all that this one has applied",                                                \
                  "this process may hold the last copy of the data: save it with `raftctl backup`, and keep it "       \
                  "running until `raftctl status` says that another node has the data")

/* For raftd and raftctl: the string literal `before`, followed by advice on how to make a new cluster from damaged
 * files. For another program's files it also names both restore functions, because raftctl copies such data only if the
 * log is intact, and cannot tell which header that program uses. */
#define DGRAFT_ADVICE_RESCUE(before)                                                                                   \
    dgraft_advice(before "`raftctl restore NEWDIR --from DIR --accept-loss`, or your program's "                       \
                         "dgraft_replica_restore or dgraft_restore",                                                   \
                  before "`raftctl restore NEWDIR --from DIR --accept-loss`")

/* Makes the advice in this process's messages name the commands of raftd and raftctl. Those two programs call it at
 * startup; other programs do not call it. */
void dgraft_advise_commands(void);

/* Makes dgraft_advice name library functions again, after dgraft_advise_commands. raftctl calls it before it describes
 * another program's files. No other thread may be running. */
void dgraft_advise_functions(void);

/* Chooses between two wordings of the same advice. Returns `commands` after dgraft_advise_commands, until
 * dgraft_advise_functions; otherwise `functions`. If they are printf formats, both must take the same arguments. */
__attribute__((format_arg(1), format_arg(2))) const char *dgraft_advice(const char *functions, const char *commands);

#ifdef __cplusplus
}
#endif
#endif
