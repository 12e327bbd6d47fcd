/* Collects what servers say, and judges it as `raftctl status` does. */
#ifndef STATUS_RIG_H
#define STATUS_RIG_H

#include "tools/common/status/status_verdict.h"

#define MEMBERS                                                                                                        \
    "\"cluster\":\"demo\",\"cluster_id\":\"c1\",\"members\":["                                                         \
    "{\"id\":1,\"address\":\"h:1\",\"role\":\"voter\"},{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"},"             \
    "{\"id\":3,\"address\":\"h:3\",\"role\":\"voter\"}]"

#define NODE(id, role, term, leader)                                                                                   \
    "{\"node\":" #id ",\"role\":\"" role "\",\"term\":" #term ",\"leader\":" #leader                                   \
    ",\"commit\":9,\"applied\":9,\"last\":9," MEMBERS "}"
/* The same with this log: what is committed, applied, and there. */
#define LOG(id, leader, commit, applied, last)                                                                         \
    "{\"node\":" #id ",\"role\":\"x\",\"term\":5,\"leader\":" #leader ",\"commit\":" #commit ",\"applied\":" #applied  \
    ",\"last\":" #last "," MEMBERS "}"
#define START   ": start it; if it runs, check its address and its network"
#define FRAGILE "; stop no other voter meanwhile: that could stop all writes"
#define LED     "healthy: node 1 leads term 5, 3 of 3 reachable"

extern struct status_view view;
extern struct status_judgement judged;
extern char verdict[2000];

/* Adds a server's answer, with a supported `version` unless it has one. NULL: it is silent. */
void row(const char *server, const char *json);

void reset(void);

/* What was said so far was the first look; what comes is another. */
void look_again(void);

bool judge(char *text, size_t text_bytes);

/* Judges, and fails unless the verdict is exactly this. */
void expect(bool healthy, const char *text);

#endif
