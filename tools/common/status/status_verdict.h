/* Describes a judgement in words. */
#ifndef STATUS_VERDICT_H
#define STATUS_VERDICT_H

#include "status_judge.h"

/* Writes the verdict as one line, with what to do if something is wrong. `silence` names the likely cause if no server
 * answers. */
void status_verdict(const struct status_judgement *judged, const char *silence, char *text, size_t text_bytes);

/* Prints the verdict for a terminal: the headline, and a list of the paragraphs. */
void status_verdict_print(const struct status_judgement *judged, const char *silence, FILE *stream);

/* Writes the cause at this index, the later ones that need the same advice, and that advice. Returns false if it has
 * no text, or is part of an earlier paragraph. */
bool status_paragraph(const struct status_judgement *judged, unsigned index, char *text, size_t text_bytes);

/* Writes one cause as a sentence; nothing if the verdict has no text for it. */
void status_cause_text(const struct status_judgement *judged, const struct status_cause *cause, char *text,
                       size_t text_bytes);

#endif
