#include "sql_pace.h"

#include "tools/sqlite/state/sql_command.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/replica.h>

#define PART_NS          (600 * NS_PER_MS)
#define FIRST_PART_BYTES 40960u /* a second at 330 kbit/s */
#define PART_BYTES_MIN   ((size_t)2 * SQL_CHANGE_BYTES_MAX)
#define PART_BYTES_MAX   (DGRAFT_REPLICA_COMMAND_BYTES_MAX - SQL_COMMAND_HEAD_BYTES)
#define GROWTH_MAX       2u       /* a link may let a burst pass at once, and then be slow */
#define TRUSTED_NS       NS_PER_S /* after so long without a measurement, the link may have become slow */

size_t sql_pace_part_bytes(const struct sql_pace *pace, uint64_t now_ns)
{
    if (pace->part_bytes == 0) {
        return FIRST_PART_BYTES;
    }
    return now_ns <= pace->measured_ns + TRUSTED_NS ? pace->part_bytes
                                                    : dgraft_min_size(pace->part_bytes, FIRST_PART_BYTES);
}

size_t sql_pace_first_bytes(const struct sql_pace *pace, uint64_t now_ns)
{
    return dgraft_min_size(sql_pace_part_bytes(pace, now_ns), pace->is_slow ? FIRST_PART_BYTES : PART_BYTES_MAX);
}

void sql_pace_note(struct sql_pace *pace, size_t bytes, uint64_t begin_ns, uint64_t end_ns)
{
    const uint64_t took_ns = end_ns - begin_ns + 1;
    if (bytes <= PART_BYTES_MIN || took_ns < pace->base_ns) {
        pace->base_ns = took_ns;
    }
    if (bytes < sql_pace_part_bytes(pace, begin_ns) / 4) {
        return; /* it says little about a whole part */
    }

    const uint64_t fitting = dgraft_min(bytes * (pace->base_ns + PART_NS) / took_ns, bytes * GROWTH_MAX);
    const uint64_t wanted = fitting + SQL_CHANGE_BYTES_MAX; /* a part ends when another change might not fit */
    pace->part_bytes = dgraft_max_size(PART_BYTES_MIN, dgraft_min(wanted, PART_BYTES_MAX));
    pace->measured_ns = end_ns;
    pace->is_slow = took_ns > pace->base_ns + PART_NS / 8;
}
