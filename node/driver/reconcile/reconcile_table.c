/* The rows of the table in reconcile_table.h, in their order. */
#include "node/driver/private/reconcile_table.h"

enum reconcile_bookmark dgraft_reconcile_bookmark(struct dgraft_position bookmark, dgraft_index snapshot)
{
    if (bookmark.index == 0) {
        return bookmark.term != 0 ? BOOKMARK_PARTIAL : BOOKMARK_NONE;
    }
    return bookmark.index < snapshot ? BOOKMARK_OUTDATED : BOOKMARK_FITS;
}

static struct reconcile_decision by_row(unsigned row, enum reconcile_verdict verdict)
{
    return (struct reconcile_decision){.row = row, .verdict = verdict};
}

static bool must_ask(const struct reconcile_facts *facts)
{
    return facts->has_is_empty && facts->contents == CONTENTS_NOT_ASKED;
}

bool dgraft_reconcile_lacks_is_empty(const struct reconcile_facts *facts)
{
    const bool is_first_start =
        facts->source <= SOURCE_NO_COMMAND && facts->bookmark == BOOKMARK_NONE && !facts->is_lost;
    return is_first_start && facts->wants_backup && !facts->has_is_empty && !facts->is_alone;
}

/* Rows 3, 5 and 7: commands are about to be applied to the state as it is. */
static enum reconcile_verdict begin_unless_data(const struct reconcile_facts *facts)
{
    if (facts->bookmark == BOOKMARK_PARTIAL) {
        return RECONCILE_REFUSE; /* it has some of the commands */
    }
    if (dgraft_reconcile_lacks_is_empty(facts)) {
        return RECONCILE_REFUSE; /* it may have data, which a rebuild would drop on this member alone */
    }
    if (must_ask(facts)) {
        return RECONCILE_ASK_IS_EMPTY;
    }
    if (facts->contents == CONTENTS_DATA) {
        return RECONCILE_REFUSE; /* no other member would get that data */
    }
    return RECONCILE_BEGIN;
}

static enum reconcile_verdict replace_unless_damaged(const struct reconcile_facts *facts)
{
    if (facts->is_log_damaged) {
        return RECONCILE_WAIT; /* until the repair, the state may be the best copy of those entries */
    }
    return RECONCILE_REPLACE;
}

static struct reconcile_decision decide_without_directory(const struct reconcile_facts *facts)
{
    if (facts->bookmark != BOOKMARK_NONE) {
        return by_row(1, RECONCILE_REFUSE);
    }
    if (!facts->is_alone || !facts->has_save || facts->contents == CONTENTS_EMPTY) {
        return by_row(3, begin_unless_data(facts));
    }
    if (must_ask(facts)) {
        return by_row(2, RECONCILE_ASK_IS_EMPTY);
    }
    if (facts->copy == COPY_NOT_TRIED) {
        return by_row(2, RECONCILE_FOUND);
    }
    if (facts->copy == COPY_MADE) {
        return by_row(2, RECONCILE_RESUME); /* it has the bookmark of that snapshot now */
    }
    if (facts->copy == COPY_FAILED && !facts->has_is_empty) {
        return by_row(2, RECONCILE_BEGIN); /* it may be unable to save before it runs; unsaved.mark protects it */
    }
    return by_row(2, RECONCILE_REFUSE);
}

/* Rows 10 and 11: the state may have data of its own, as after a start without its volume. */
static struct reconcile_decision decide_backup(const struct reconcile_facts *facts)
{
    const unsigned row = facts->has_is_empty ? 10 : 11;
    if (!facts->has_is_empty && !facts->is_alone) {
        return by_row(row, replace_unless_damaged(facts)); /* such a member must begin empty */
    }

    switch (facts->copy) {
    case COPY_NOT_TRIED:
        return by_row(row, RECONCILE_COMPARE);
    case COPY_IS_SNAPSHOT:
    case COPY_DIFFERS:
        return by_row(row, RECONCILE_BACK_UP);
    case COPY_MADE:
    case COPY_DAMAGED:
        break;
    case COPY_BLOCKED:
        return by_row(row, RECONCILE_REFUSE);
    case COPY_FAILED:
        if (facts->has_is_empty) {
            return by_row(row, RECONCILE_REFUSE);
        }
        break; /* the program may never pass a bookmark, or be unable to save before it runs */
    }
    return by_row(row, replace_unless_damaged(facts));
}

/* Rows 8 to 11: the state cannot be resumed, and there is a way to rebuild it. */
static struct reconcile_decision decide_replacement(const struct reconcile_facts *facts)
{
    if (facts->is_lost || facts->bookmark != BOOKMARK_NONE || !facts->wants_backup) {
        return by_row(8, replace_unless_damaged(facts));
    }
    if (must_ask(facts)) {
        return by_row(8, RECONCILE_ASK_IS_EMPTY);
    }
    if (facts->contents == CONTENTS_EMPTY) {
        return by_row(8, replace_unless_damaged(facts));
    }
    if (facts->source == SOURCE_SNAPSHOT && facts->copy == COPY_NOT_TRIED) {
        return by_row(9, RECONCILE_COMPARE);
    }
    if (facts->source == SOURCE_SNAPSHOT && facts->copy == COPY_IS_SNAPSHOT) {
        return by_row(9, RECONCILE_ADOPT); /* as after a restore; a load could only drop what `save` leaves out */
    }
    return decide_backup(facts);
}

struct reconcile_decision dgraft_reconcile_decide(const struct reconcile_facts *facts)
{
    const bool has_position = facts->bookmark == BOOKMARK_FITS || facts->bookmark == BOOKMARK_OUTDATED;
    if (facts->source == SOURCE_NO_DIRECTORY) {
        return decide_without_directory(facts);
    }
    if (facts->bookmark == BOOKMARK_FOREIGN) {
        return by_row(1, RECONCILE_REFUSE);
    }
    if (facts->bookmark == BOOKMARK_FITS && !facts->is_lost) {
        if (facts->is_past_bookmark && facts->is_log_damaged) {
            return by_row(4, RECONCILE_WAIT); /* applying the log again would overwrite its later commands */
        }
        return by_row(4, RECONCILE_RESUME);
    }
    if (facts->source == SOURCE_NO_COMMAND && facts->bookmark == BOOKMARK_NONE && !facts->is_lost) {
        return by_row(5, begin_unless_data(facts));
    }
    if (facts->source != SOURCE_SNAPSHOT && facts->is_unsaved && !facts->is_log_damaged) {
        return by_row(6, RECONCILE_REFUSE); /* with damage, a repair may bring the snapshot back */
    }
    if (facts->source != SOURCE_SNAPSHOT && !facts->has_clear) {
        if (has_position) {
            return by_row(7, RECONCILE_WAIT); /* a leader may send a snapshot */
        }
        return by_row(7, begin_unless_data(facts));
    }
    return decide_replacement(facts);
}
