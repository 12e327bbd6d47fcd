/* Shows the verdict on a directory (dgraft/verdict.h) alike for all commands. */
#ifndef RAFTCTL_FINDING_REPORT_H
#define RAFTCTL_FINDING_REPORT_H

#include "tools/common/cli/cli_words.h"

#include <dgraft/verdict.h>
#include <jansson.h>

enum finding_form { FINDINGS_AS_TEXT, FINDINGS_AS_JSON };

/* Lets this process's advice suit the program whose files these are. Returns whether that is another one than raftd. */
bool finding_note_owner(const char *path);

/* The same for files that are known to be another program's. */
void finding_note_foreign(const char *path);

/* Words the remedies for the owner of the files, unless that is already known to be replicated SQLite. */
void finding_use_words(const struct dgraft_words *words);

/* As dgraft_judge. A snapshot of raftd is loaded, too, in little memory. */
enum dgraft_status finding_judge(struct dgraft_fs *fs, const char *path, struct dgraft_verdict *verdict,
                                 struct dgraft_why *why);

/* The same, with a visitor as for dgraft_judge_visit. */
struct verdict_visitor;
enum dgraft_status finding_judge_visit(struct dgraft_fs *fs, const char *path, const struct verdict_visitor *visitor,
                                       struct dgraft_verdict *verdict, struct dgraft_why *why);

/* Returns an object with the fields kind, text and remedy. */
json_t *finding_json(const struct dgraft_finding *finding);

/* Judges a path in input_fs(), and prints its findings as warnings on standard error. If it cannot be read, the caller's
 * own reading says so. */
void finding_warn(const char *path, enum finding_form form);

#endif
