/* Describes single causes, and what to do about them, for the verdict (status_verdict.c). */
#ifndef STATUS_TEXT_H
#define STATUS_TEXT_H

#include "status_judge.h"
#include "status_line.h"
#include "wire/advice/remedy_table.h"

#define RESTORE_TEXT                                                                                                   \
    dgraft_sentence("`raftctl verify` on the directories that are left names the one for %s", dgraft_words()->restore)

/* status_remedy.c: ends the description of a member's fault with its remedy, which depends on the rest of the cluster. */
void status_text_remedy(struct line *line, const struct status_judgement *judged, uint64_t node, enum trouble trouble);

/* status_remedy.c: returns what a command needs before a row's server to reach it as this client did. */
const char *status_text_scheme(const struct status_judgement *judged);

/* status_text_cause.c: adds any cause, after "; ". */
void status_text_cause(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* status_text_cause.c: escapes a server's text as cli_escape_text does. NULL becomes "?". */
const char *status_text_escape(const char *text, char *out, size_t out_bytes);

/* The same for a member's own sentence, which may name a file. For JSON, it is returned as it is. */
const char *status_text_message(const struct status_judgement *judged, const char *text, char *out, size_t out_bytes);

/* status_text_address.c: adds a cause for which status_is_only_missed holds. */
void status_text_missed(struct line *line, const struct status_judgement *judged, const struct status_cause *cause);

/* Adds "; ", what is wrong, and what to do; or nothing, if another part of the verdict says it. Each row of
 * STATUS_CAUSES names such a function, and one of the files status_text_*.c defines it. */
typedef void status_describer(struct line *line, const struct status_judgement *judged,
                              const struct status_cause *cause);

#define STATUS_DECLARE_DESCRIBER(kind, name, severity, describe) status_describer describe;
STATUS_CAUSES(STATUS_DECLARE_DESCRIBER)
#undef STATUS_DECLARE_DESCRIBER

#endif
