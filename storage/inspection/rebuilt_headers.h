/* A file system for reading, in which a segment with a damaged header has a good one, made from its first batch.
 *
 * The checksum of a batch covers the disk id, the segment's sequence and the offset, so a batch that passes was written
 * there. But only the header told how large the file was, and a shortened file now goes unnoticed. So this is for a rescue
 * that accepts loss, never for a start. */
#ifndef DGRAFT_REBUILT_HEADERS_H
#define DGRAFT_REBUILT_HEADERS_H

#include <dgraft/inspect.h>

struct rebuilt_headers {
    struct dgraft_fs fs;
    struct dgraft_fs *below;
    struct dgraft_identity identity;
    struct rebuilt_header *open; /* a list of the open files that have one */
    bool has_rebuilt;            /* any header so far */
};

/* Fills in a view of the files of the node with this identity, and returns its file system. */
struct dgraft_fs *dgraft_rebuilt_headers_fs(struct rebuilt_headers *view, struct dgraft_fs *below,
                                            const struct dgraft_identity *identity);

#endif
