/* Describes an error: a sentence for people, and its parts for programs. */
#ifndef DGRAFT_WHY_H
#define DGRAFT_WHY_H

#include <dgraft/status.h>
#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_WHY_BYTES      512u
#define DGRAFT_WHY_PATH_BYTES 256u

struct dgraft_why {
    char text[DGRAFT_WHY_BYTES]; /* the whole sentence: what went wrong, where, and the remedy */

    /* The status of the first failure, which may differ from the result of the function; 0: unknown. */
    enum dgraft_status code;
    uint32_t cause_bytes; /* length of `text` without the remedy at its end */
    /* What to do about the error; valid as long as the program runs. NULL: `text` has no separate remedy. */
    const char *remedy;
    char path[DGRAFT_WHY_PATH_BYTES]; /* the file or directory that the error concerns; empty: none or unknown */
    uint64_t offset;                  /* byte offset of the error in `path`, if it is known */
    dgraft_index index;               /* the log entry that the error concerns; 0: none or unknown */
};

/* Formats a sentence into `why` (may be NULL), stores `code`, and resets the other fields. Returns `code`. */
__attribute__((format(printf, 3, 4))) enum dgraft_status dgraft_why_set(struct dgraft_why *why, enum dgraft_status code,
                                                                        const char *format, ...);

/* Appends `joint` and `remedy` to the sentence in `why` (may be NULL), replacing an earlier remedy. `why` keeps the
 * pointer `remedy`, which must stay valid as long as the program runs. */
void dgraft_why_remedy(struct dgraft_why *why, const char *joint, const char *remedy);

/* Records in `why` (may be NULL) the file, offset and log index that its sentence is about. */
void dgraft_why_place(struct dgraft_why *why, const char *path, uint64_t offset, dgraft_index index);

#ifdef __cplusplus
}
#endif
#endif
