/* The reasons for which bytes are refused: one table for all decoders. Refusals are counted by reason, and raftctl
 * prints them. */
#ifndef DGRAFT_REFUSAL_H
#define DGRAFT_REFUSAL_H

#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Expands X(NAME, number, text) once for each reason to refuse bytes. Each NAME becomes an enumerator
 * DGRAFT_REFUSAL_NAME. */
#define DGRAFT_REFUSAL_TABLE(X)                                                                                        \
    X(SHORT, 1, "shorter than its header or than the length it states")                                                \
    X(MAGIC, 2, "is not data of dgraft")                                                                               \
    X(VERSION, 3, "a newer version of the format than this program reads")                                             \
    X(CHECKSUM, 4, "the checksum does not fit the bytes")                                                              \
    X(LENGTH, 5, "a length is out of its bounds")                                                                      \
    X(TYPE, 6, "a type or kind that this program does not know")                                                       \
    X(COUNT, 7, "a count does not fit the bytes that are there")                                                       \
    X(FIELD, 8, "a field holds a value that is never written")                                                         \
    X(CLUSTER, 9, "of another cluster")                                                                                \
    X(GROUP, 10, "of another group")                                                                                   \
    X(SENDER, 11, "from a node that is not a member")                                                                  \
    X(RECEIVER, 12, "meant for another node")                                                                          \
    X(STORE, 13, "from another disk than this node id had before")                                                     \
    X(ORDER, 14, "indexes or terms of entries are out of order")                                                       \
    X(MEMORY, 15, "no memory to reassemble its fragments")                                                             \
    X(PADDING, 16, "bytes that must be zero are not")                                                                  \
    X(CHAIN, 17, "does not follow the batch before it")                                                                \
    X(EMPTY, 18, "nothing but zeros")                                                                                  \
    X(UNSEALED, 19, "not encrypted, and this cluster has a key")                                                       \
    X(KEY, 20, "encrypted with another key")                                                                           \
    X(SEAL, 21, "altered or truncated, or encrypted without the key")                                                  \
    X(REPEATED, 22, "received before: the network repeated it, or somebody sent it again")

/* A decoder's result: DGRAFT_ACCEPT, or the reason why it refused the bytes. DGRAFT_REFUSAL_TABLE lists the reasons. */
enum dgraft_refusal {
    DGRAFT_ACCEPT = 0,
#define DGRAFT_REFUSAL_ENUM(name, number, text) DGRAFT_REFUSAL_##name = number,
    DGRAFT_REFUSAL_TABLE(DGRAFT_REFUSAL_ENUM)
#undef DGRAFT_REFUSAL_ENUM
        DGRAFT_REFUSAL_TOTAL
};

/* Returns the name of a refusal's reason, such as "CHECKSUM"; "accepted" for DGRAFT_ACCEPT, and "?" for an unknown
 * number. Never NULL. */
const char *dgraft_refusal_name(enum dgraft_refusal refusal);

/* Returns a description of a refusal's reason, for messages to people. Never NULL. */
const char *dgraft_refusal_text(enum dgraft_refusal refusal);

#ifdef __cplusplus
}
#endif
#endif
