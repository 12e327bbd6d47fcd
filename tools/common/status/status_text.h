/* Describes single causes, and what to do about them, for the verdict (status_verdict.c). */
#ifndef STATUS_TEXT_H
#define STATUS_TEXT_H

#include "status_judge.h"
#include "status_line.h"

#include <remedy_table.h>

#define SURVIVOR_TEXT "`raftctl verify` on the directories that are left names the one for "
#define RESTORE_TEXT  DGRAFT_WORDED(SURVIVOR_TEXT, restore, "", SURVIVOR_TEXT "`raftctl restore`")

/* status_remedy.c: ends the description of a member's fault with its remedy, which depends on the rest of the cluster. */
void status_text_remedy(struct line *line, const struct status_judgement *judged, uint64_t node, enum trouble trouble);

/* status_remedy.c: returns what a command needs before a row's server to reach it as this client did. */
const char *status_text_scheme(const struct status_judgement *judged);

/* status_text_cause.c: adds any cause, after "; ". */
void status_text_cause(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* status_text_address.c */

/* Adds which other node answers with a member's id, or which member runs at the wrong address. */
void status_text_claim(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* Adds that the nodes cannot elect a leader, because they have moved. */
void status_text_scattered(struct line *line, const struct status_judgement *judged);

/* Adds which nodes follow a leader that this command does not reach: "nodes 2 and 3 follow node 1". */
void status_text_hidden(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* Adds a cause for which status_is_only_missed holds. */
void status_text_missed(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* status_text_disk.c */

/* Adds what a node reports about its disk. */
void status_text_disk(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* Adds how a node's key, cluster or log differs from the others'. */
void status_text_log(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* Adds that a disk is not the recorded one, or lacks data that it had. */
void status_text_data(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* status_text_program.c */

/* Adds which members differ or are too old, or how far the log's time is ahead. */
void status_text_program(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

#endif
