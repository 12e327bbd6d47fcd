/* Counts the bytes that a leader has proposed and not yet committed, in a ring of (last index, total bytes). If the
 * ring is full, the newest element covers further entries, too. The count may then fall late, but it is exactly 0 once
 * everything is committed. */
#include "../parts.h"

void dgraft_core_bytes_reset(struct dgraft_core *core)
{
    core->bytes_proposed = 0;
    core->bytes_committed = 0;
    core->marks_head = 0;
    core->marks_count = 0;
}

void dgraft_core_bytes_add(struct dgraft_core *core, dgraft_index last, uint64_t bytes)
{
    core->bytes_proposed += bytes;
    if (core->marks_count < DGRAFT_CORE_MARKS) {
        core->marks_count++;
    }
    core->marks[(core->marks_head + core->marks_count - 1) % DGRAFT_CORE_MARKS] =
        (struct byte_mark){.last = last, .bytes = core->bytes_proposed};
}

/* Subtracts the bytes of entries that are committed now. */
void dgraft_core_bytes_release(struct dgraft_core *core)
{
    while (core->marks_count > 0 && core->marks[core->marks_head].last <= core->commit) {
        DGRAFT_CORE_ASSERT(core->marks[core->marks_head].bytes >= core->bytes_committed);
        core->bytes_committed = core->marks[core->marks_head].bytes;
        core->marks_head = (core->marks_head + 1) % DGRAFT_CORE_MARKS;
        core->marks_count--;
    }
}
