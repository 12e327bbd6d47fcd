/* Reads the files for a quick start that version 0.3.0 wrote after 21 commands. They are in stored/. */
#include "node/directory/marker_files.h"
#include "node/directory/session_cache.h"

#include <criterion/criterion.h>

#define DISK_ID UINT64_C(0xb02039fbb67da111)

Test(session_cache, keeps_its_format)
{
    struct session_cache cache;
    cr_assert(dgraft_session_cache_read(dgraft_fs_posix(), STORED, &cache));
    cr_assert(cache.disk_id == DISK_ID && cache.position.index == 23 && cache.position.term == 2);
    cr_assert(cache.state.members.count == 1 && cache.state.sessions.log_time_ns == UINT64_C(0x18f52da4dd72d5e2));
    dgraft_sessions_free(&cache.state.sessions);
}

Test(session_cache, has_a_hash_of_the_members_beside_it)
{
    struct dgraft_why why;
    uint64_t sum = 0;
    cr_assert_eq(dgraft_marker_read_hash(dgraft_fs_posix(), STORED, MARKER_MEMBERS, DISK_ID, &sum, &why), DGRAFT_OK,
                 "%s", why.text);
    cr_assert_eq(sum, UINT64_C(0x1b5ef23654c7443b));
}
