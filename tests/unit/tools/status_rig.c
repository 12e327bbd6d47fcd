#include "status_rig.h"

#include "tools/common/cli/cli_words.h"

#include <criterion/criterion.h>

struct status_view view;
static struct status_view first; /* an earlier look, when there was one */
struct status_judgement judged;
char verdict[2000];

void row(const char *server, const char *json)
{
    struct status_row *added = &view.rows[view.count++];
    dgraft_use_words(&cli_raftd_words); /* as raftctl does */
    *added = (struct status_row){.server = server};
    if (json != NULL) {
        added->json = json_loads(json, 0, NULL);
        cr_assert_not_null(added->json, "%s", json);
        (void)json_object_update_missing_new(added->json, json_pack("{ss}", "version", STATUS_OLDEST_RELEASE));
    }
    status_row_read(added);
}

static void forget(struct status_view *old)
{
    for (unsigned i = 0; i < old->count + old->hidden_count; i++) {
        json_decref(old->rows[i].json);
    }
    old->count = old->hidden_count = 0;
    old->ignored = 0;
}

void reset(void)
{
    forget(&view);
    forget(&first);
}

void look_again(void)
{
    first = view;
    view.count = 0;
}

bool judge(char *text, size_t text_bytes)
{
    status_judge(first.count != 0 ? &first : &view, &view, &judged);
    status_verdict(&judged, "why?", text, text_bytes);
    return judged.healthy;
}

void expect(bool healthy, const char *text)
{
    cr_expect_eq(judge(verdict, sizeof verdict), healthy);
    cr_assert_str_eq(verdict, text);
    reset();
}
