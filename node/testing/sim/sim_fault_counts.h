/* The faults that the simulated network and disk count, in an array of their owner's. */
#ifndef SIM_FAULT_COUNTS_H
#define SIM_FAULT_COUNTS_H

/* X(NAME, what) */
#define SIM_FAULT_TABLE(X)                                                                                             \
    X(DATAGRAM_LOST, "datagrams lost")                                                                                 \
    X(DATAGRAM_TWICE, "datagrams delivered twice")                                                                     \
    X(DATAGRAM_OVERTOOK, "datagrams that overtook an earlier one")                                                     \
    X(DATAGRAM_LATE, "datagrams later than an election timeout")                                                       \
    X(DATAGRAM_ANCIENT, "datagrams from another age")                                                                  \
    X(DATAGRAM_FLIPPED, "datagrams with a bit flipped")                                                                \
    X(DATAGRAM_CUT, "datagrams cut short")                                                                             \
    X(DATAGRAM_PARTED, "datagrams stopped by a partition")                                                             \
    X(PARTITION_BOTH, "partitions both ways")                                                                          \
    X(PARTITION_ONE_WAY, "partitions one way")                                                                         \
    X(PARTITION_BRIDGE, "partitions with one node that sees both sides")                                               \
    X(PARTITION_LEADER, "leaders cut off")                                                                             \
    X(DISK_TORN, "files torn by a crash")                                                                              \
    X(DISK_NAME_LOST, "names, renames or unlinks lost by a crash")                                                     \
    X(DISK_SHORT_READ, "short reads")                                                                                  \
    X(DISK_SHORT_WRITE, "short writes")                                                                                \
    X(DISK_DIRECT, "writes past the page cache")                                                                       \
    X(DISK_EINTR, "reads and writes interrupted")                                                                      \
    X(DISK_SYNC_FAILED, "syncs failed")                                                                                \
    X(DISK_FULL, "writes refused for lack of space")

enum sim_fault_count {
#define SIM_FAULT_ENUM(name, text) SIM_FAULT_##name,
    SIM_FAULT_TABLE(SIM_FAULT_ENUM)
#undef SIM_FAULT_ENUM
        SIM_FAULT_TOTAL
};

#endif
