/* Describes differences and disputes, for the log and the status (comparison.h). */
#include "comparison.h"

#include "node/driver/base/base.h"

#include <stdio.h>

#define SEE_MANUAL "see \"When members differ\" in docs/divergence.md"

static const struct {
    const char *subject;
    const char *differs;
    const char *cause;
} words[ASPECT_TOTAL] = {
    [ASPECT_RESULTS] = {"results", "differ from those",
                        "The program has a bug, or `apply` returns unset bytes, such as the padding of a struct"},
    [ASPECT_STATES] = {"state", "differs from that", "The program has a bug in applying, saving or loading"}};

void dgraft_comparison_describe(const struct comparison *comparison, enum comparison_aspect aspect, dgraft_node_id self,
                                char text[DGRAFT_WHY_BYTES])
{
    const struct dgraft_difference *difference = &comparison->differences[aspect];
    char nodes[NODES_TEXT_BYTES];
    char minority[NODES_TEXT_BYTES + 32] = "no majority is known to agree";
    if (difference->minority != 0) {
        (void)snprintf(minority, sizeof minority, "%s %s in the minority",
                       dgraft_nodes_text(difference->minority, nodes),
                       dgraft_node_set_count(difference->minority) > 1 ? "are" : "is");
    }

    (void)snprintf(
        text, DGRAFT_WHY_BYTES, "the %s of node %u %s of %s, first in entries %llu to %llu; %s. %s: " SEE_MANUAL,
        words[aspect].subject, self, words[aspect].differs, dgraft_nodes_text(difference->members, nodes),
        (unsigned long long)difference->first, (unsigned long long)difference->last, minority, words[aspect].cause);
}

void dgraft_comparison_describe_dispute(const struct comparison *comparison, dgraft_node_id self,
                                        dgraft_node_set absent, char text[DGRAFT_WHY_BYTES])
{
    const enum comparison_aspect aspect = dgraft_comparison_disputed(comparison);
    const struct dispute *dispute = &comparison->disputes[aspect];
    char nodes[NODES_TEXT_BYTES];
    char remedy[NODES_TEXT_BYTES + 16] = "";
    char when[64] = "as was found before its restart";
    if (dispute->own.last != 0) {
        (void)snprintf(when, sizeof when, "first in entries %llu to %llu", (unsigned long long)dispute->first,
                       (unsigned long long)dispute->own.last);
    }
    if (absent != 0) {
        (void)snprintf(remedy, sizeof remedy, ": start %s", dgraft_nodes_text(absent, nodes));
    }

    (void)snprintf(text, DGRAFT_WHY_BYTES,
                   "the %s of node %u %s of %s, %s; no majority is known to agree, so this "
                   "node gives no answers%s. %s: " SEE_MANUAL,
                   words[aspect].subject, self, words[aspect].differs, dgraft_nodes_text(dispute->with, nodes), when,
                   remedy, words[aspect].cause);
}
