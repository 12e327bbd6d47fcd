/* Lets a tool see the files while dgraft_judge reads them, so that it need not read them itself. */
#ifndef DGRAFT_NODE_VERDICT_VISIT_H
#define DGRAFT_NODE_VERDICT_VISIT_H

#include <dgraft/verdict.h>

struct verdict_visitor {
    struct dgraft_inspect_visitor files; /* `trust_batches` is ignored */
    /* Called with files.context before each visit, which replaces any earlier one. May be NULL. */
    void (*begin)(void *context);
};

/* As dgraft_judge. */
DGRAFT_MUST_USE enum dgraft_status dgraft_judge_visit(struct dgraft_fs *fs, const char *path,
                                                      const struct dgraft_state_machine *machine,
                                                      const struct verdict_visitor *visitor,
                                                      struct dgraft_verdict *verdict, struct dgraft_why *why);

#endif
