/* Checks a backup's file (backup_check.h). */
#include "backup_check.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/common/finding_report.h"

#include <dgraft/inspect.h>

static void note_header(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct backup_contents *contents = context;
    (void)path;
    contents->cluster = header->identity.cluster;
    contents->file_bytes = header->file_bytes;
}

bool backup_is_suspect(const char *path)
{
    static struct dgraft_verdict verdict;
    struct dgraft_why why;
    return finding_judge(dgraft_fs_posix(), path, &verdict, &why) == DGRAFT_OK &&
           dgraft_verdict_has(&verdict, DGRAFT_FINDING_SUSPECT);
}

bool backup_check(const char *path, struct backup_contents *contents)
{
    const struct dgraft_inspect_visitor visitor = {.context = contents, .snapshot = note_header};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    uint8_t head[KV_SNAPSHOT_HEAD_BYTES];

    *contents = (struct backup_contents){.index = 0};
    if (dgraft_inspect(dgraft_fs_posix(), path, &visitor, &summary, &why) != DGRAFT_OK || summary.damages > 0 ||
        summary.snapshot.index == 0) {
        return false;
    }

    contents->index = summary.snapshot.index;
    contents->has_keys =
        kv_state_head_read(dgraft_fs_posix(), path, head, sizeof head) && dgraft_get_u32(head) == KV_SNAPSHOT_MAGIC;
    contents->keys = contents->has_keys ? dgraft_get_u64(head + 48) : 0;
    return true;
}
