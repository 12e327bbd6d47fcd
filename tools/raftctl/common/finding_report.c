#include "finding_report.h"

#include "json_output.h"
#include "node/restore/verdict_visit.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/input/input_files.h"

#include <string.h>

/* Once a stub file or a directory has named replicated SQLite, that holds: its snapshots may be missing or damaged. */
void finding_use_words(const struct dgraft_words *words)
{
    if (!dgraft_words()->is_database) {
        dgraft_use_words(words);
    }
}

void finding_note_foreign(const char *path)
{
    uint8_t magic[sizeof CLI_STUB_STATE_MAGIC - 1];
    const bool is_database = kv_state_head_read(input_fs(), path, magic, sizeof magic) &&
                             memcmp(magic, CLI_STUB_STATE_MAGIC, sizeof magic) == 0;
    finding_use_words(is_database ? &cli_sqlite_setting_words : &cli_other_program_words);
}

bool finding_note_owner(const char *path)
{
    if (!kv_foreign(input_fs(), path, NULL)) {
        finding_use_words(&cli_raftd_words);
        return false;
    }
    finding_note_foreign(path);
    return true;
}

enum dgraft_status finding_judge(struct dgraft_fs *fs, const char *path, struct dgraft_verdict *verdict,
                                 struct dgraft_why *why)
{
    return finding_judge_visit(fs, path, &(struct verdict_visitor){.begin = NULL}, verdict, why);
}

/* The store does not load another program's snapshot, which is no finding. */
enum dgraft_status finding_judge_visit(struct dgraft_fs *fs, const char *path, const struct verdict_visitor *visitor,
                                       struct dgraft_verdict *verdict, struct dgraft_why *why)
{
    struct kv *store = kv_new();
    if (store == NULL) {
        return dgraft_judge_visit(fs, path, NULL, visitor, verdict, why);
    }
    store->only_digests = true;
    const struct dgraft_state_machine machine = kv_machine(store);
    const enum dgraft_status status = dgraft_judge_visit(fs, path, &machine, visitor, verdict, why);
    kv_free(store);
    return status;
}

json_t *finding_json(const struct dgraft_finding *finding)
{
    return json_pack("{ss so so}", "kind", dgraft_finding_name(finding->kind), "text", output_text(finding->text),
                     "remedy", output_text(finding->remedy));
}

void finding_warn(const char *path, enum finding_form form)
{
    static struct dgraft_verdict verdict;
    struct dgraft_why unread;
    char name[1024];
    char text[2 * DGRAFT_WHY_BYTES];
    const uint32_t count = finding_judge(input_fs(), path, &verdict, &unread) == DGRAFT_OK ? verdict.count : 0;

    for (const struct dgraft_finding *finding = verdict.findings; finding < verdict.findings + count; finding++) {
        if (form == FINDINGS_AS_JSON) {
            json_t *object = output_object("finding", path);
            (void)json_object_update_new(object, finding_json(finding));
            output_print(stderr, object, OUTPUT_LINE);
        } else {
            (void)fprintf(stderr, "warning: %s: %s\n", cli_escape_text(path, name, sizeof name),
                          cli_escape_text(finding->text, text, sizeof text));
        }
    }
}
