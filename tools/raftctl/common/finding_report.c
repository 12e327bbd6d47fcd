#include "finding_report.h"

#include "json_output.h"
#include "node/restore/verdict_visit.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/input/input_files.h"
#include "wire/advice/words.h"

#include <string.h>

#define REPLICA_CLUSTER "replica" /* the name of every cluster that replica.h has made */

static void note_name(void *is_replica, const char *path, const struct dgraft_state_slot *slot)
{
    (void)path;
    *(bool *)is_replica |= slot->refusal == DGRAFT_ACCEPT && strcmp(slot->identity.cluster_name, REPLICA_CLUSTER) == 0;
}

void finding_note_foreign(const char *path)
{
    char state[PATH_MAX];
    uint8_t magic[sizeof CLI_STUB_STATE_MAGIC - 1];
    bool is_replica = false;
    struct dgraft_inspect_summary summary;

    dgraft_advise_functions();
    (void)snprintf(state, sizeof state, "%s/state", path);
    if (kv_state_head_read(input_fs(), path, magic, sizeof magic) &&
        memcmp(magic, CLI_STUB_STATE_MAGIC, sizeof magic) == 0) {
        cli_stub_use_words();
    } else if (dgraft_inspect(input_fs(), state,
                              &(struct dgraft_inspect_visitor){.context = &is_replica, .state_slot = note_name},
                              &summary, NULL) == DGRAFT_OK &&
               is_replica) {
        dgraft_remedy_use_replica();
    }
}

bool finding_note_owner(const char *path)
{
    if (!kv_foreign(input_fs(), path, NULL)) {
        dgraft_advise_commands();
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
