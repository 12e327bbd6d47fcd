/* Finds options that cannot work, before anything is opened. Each function returns a sentence that says what is wrong
 * and what to do, or NULL. */
#ifndef DGRAFT_NODE_OPTIONS_CHECK_H
#define DGRAFT_NODE_OPTIONS_CHECK_H

#include <dgraft/node.h>

const char *dgraft_node_options_fault(const struct dgraft_node_options *options);
const char *dgraft_driver_options_fault(const struct dgraft_driver_options *options);

/* Parses the option `leaders`. Returns OK or CONFIG. */
enum dgraft_status dgraft_options_read_leaders(const char *text, struct dgraft_leaders *leaders,
                                               struct dgraft_why *why);

#endif
