/* Makes a good header for a segment with a damaged one, from its first batch.
 *
 * The checksum of a batch covers the disk id, the segment's sequence and the offset, so a batch that passes was written
 * there. But only the header told how large the file was, and a shortened file now goes unnoticed. So this is for an
 * inspection, or a rescue that accepts loss, never for a start. */
#ifndef DGRAFT_REBUILT_HEADERS_H
#define DGRAFT_REBUILT_HEADERS_H

#include <dgraft/inspect.h>

struct dgraft_disk;

/* Makes a header for an open segment of the directory `disk`. Returns false, and leaves *header alone, unless the file
 * has a damaged header and a first batch. `identity` is NULL for a lone file: the header then gets a disk id that only
 * serves to check its batches. */
bool dgraft_header_rebuild(struct dgraft_disk *disk, int file, const struct dgraft_identity *identity,
                           uint64_t sequence, struct dgraft_segment_header *header);

/* A file system for reading, in which such segments have their rebuilt headers. */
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
