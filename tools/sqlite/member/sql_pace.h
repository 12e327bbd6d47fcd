/* Sizes the parts of a large commit by the time that they take.
 *
 * The holder of the write token has two seconds to answer a TAKE (sql_rules.h), and its KEEP queues behind the part
 * that is under way. So a part should take well under two seconds, on any link. Parts begin small, and grow while they
 * are quick. The time that even the smallest command takes is not held against them: smaller parts would not save it. */
#ifndef SQL_PACE_H
#define SQL_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* All zero before the first command. */
struct sql_pace {
    size_t part_bytes;
    uint64_t measured_ns; /* when that was set */
    bool is_slow;         /* the last part took a noticeable time */
    uint64_t base_ns;     /* what a small command takes */
};

/* Returns how many bytes of changes the next command may have. One change always fits. */
size_t sql_pace_part_bytes(const struct sql_pace *pace, uint64_t now_ns);

/* The same for the first command of a commit. Until that is applied, others do not know to wait longer (sql_queue.c). */
size_t sql_pace_first_bytes(const struct sql_pace *pace, uint64_t now_ns);

/* Notes a command with so many bytes of changes, which was submitted and applied at these times. */
void sql_pace_note(struct sql_pace *pace, size_t bytes, uint64_t begin_ns, uint64_t end_ns);

#endif
