/* The codes that dgraft's functions return, in one table of code, name and text.
 *
 * There are four classes: misuse (a bug in the calling program), peer (received bytes were refused and counted),
 * outcome (an ordinary answer; nothing has changed) and environment (the disk, memory or the network failed). */
#ifndef DGRAFT_STATUS_H
#define DGRAFT_STATUS_H

#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Calls X(name, number, text) for each status code. Retired numbers are never used again. POISONED means that the node
 * has halted. */
#define DGRAFT_STATUS_TABLE(X)                                                                                         \
    X(OK, 0, "done")                                                                                                   \
    X(MISUSE, 1, "called with arguments or at a time that its documentation forbids")                                  \
    X(CONFIG, 2, "a configured value is out of its bounds")                                                            \
    X(NO_MEMORY, 3, "out of memory")                                                                                   \
    X(BUSY, 4, "a bounded queue is full: try again shortly")                                                           \
    X(TOO_LARGE, 5, "larger than the configured bound")                                                                \
    X(NOT_LEADER, 6, "this node does not lead: ask the leader")                                                        \
    X(CLOSED, 7, "already closed, or closing")                                                                         \
    X(IO, 8, "the operating system refused an operation on a file")                                                    \
    X(FULL, 9, "no space left on the device")                                                                          \
    X(READ_ONLY, 10, "the file system is read-only, or permission is missing")                                         \
    X(LOCKED, 11, "another process holds this directory")                                                              \
    X(NOT_EMPTY, 12, "the directory is not empty")                                                                     \
    X(NOT_FOUND, 13, "no such file or directory")                                                                      \
    X(FOREIGN, 14, "belongs to another cluster, node or disk")                                                         \
    X(TOO_NEW, 15, "written by a newer version of the format than this program reads")                                 \
    X(DAMAGED, 16, "what was acknowledged is damaged")                                                                 \
    X(POISONED, 17, "a write or sync failed earlier: this node has halted")                                            \
    X(NETWORK, 18, "the operating system refused an operation on a socket")                                            \
    X(ADDRESS_IN_USE, 19, "another program listens on this address")                                                   \
    X(ADDRESS, 20, "not an address that can be used")                                                                  \
    X(UNSUPPORTED, 21, "not supported by this build or machine")                                                       \
    X(TIMEOUT, 22, "no answer in time")                                                                                \
    X(GONE, 23, "compacted away: only a snapshot has it")                                                              \
    X(INVARIANT, 24, "an internal rule is broken: this is a bug in dgraft")                                            \
    X(NO_KEY, 25, "an address beyond loopback needs a key")

/* The result of a call: DGRAFT_OK, or another code of DGRAFT_STATUS_TABLE with the prefix DGRAFT_STATUS_.
 * DGRAFT_STATUS_TOTAL is not a code, but one more than the highest. */
enum dgraft_status {
#define DGRAFT_STATUS_ENUM(name, number, text) DGRAFT_STATUS_##name = number,
    DGRAFT_STATUS_TABLE(DGRAFT_STATUS_ENUM)
#undef DGRAFT_STATUS_ENUM
        DGRAFT_STATUS_TOTAL
};

/* DGRAFT_MUST_USE makes the compiler warn if a caller ignores the result. */
#if defined(__GNUC__)
#define DGRAFT_MUST_USE __attribute__((warn_unused_result))
#else
#define DGRAFT_MUST_USE
#endif

#define DGRAFT_OK DGRAFT_STATUS_OK

/* Returns the code's name, such as "NOT_LEADER"; "?" for an unknown number. Never NULL. */
const char *dgraft_status_name(enum dgraft_status status);

/* Returns a short description of the code, such as "out of memory". Never NULL. */
const char *dgraft_status_text(enum dgraft_status status);

/* Returns the library's version, such as "0.2.0". */
const char *dgraft_version(void);

#ifdef __cplusplus
}
#endif
#endif
