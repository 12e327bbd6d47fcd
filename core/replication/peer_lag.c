/* Reports followers that lag: once when they begin to, and once when they have caught up. Checked with each round of
 * heartbeats. */
#include "../parts.h"

void dgraft_core_report_lag(struct step *step)
{
    struct dgraft_core *core = step->core;
    const uint64_t most = core->config.lag_notice_entries;
    for (uint32_t i = 0; most != 0 && i < core->peer_count; i++) {
        struct peer *peer = &core->peers[i];
        if (peer->probing && core->now_ns - peer->progress_at_ns < core->config.election_timeout_ns) {
            continue; /* a new leader does not know yet how far this peer is */
        }

        /* A lag ends at half the limit, so that a peer near the limit causes no notice with every heartbeat. */
        const uint64_t lag = core->last.index - peer->match;
        const bool begins = peer->lag == 0 && lag >= most;
        const bool ends = peer->lag != 0 && lag < (most + 1) / 2;
        if (begins || ends) {
            dgraft_core_emit(step, DGRAFT_ACTION_NOTICE)->u.notice = (struct dgraft_action_notice){
                .kind = DGRAFT_NOTICE_PEER_LAG, .peer = peer->id, .before = peer->lag, .after = lag};
            peer->lag = begins ? lag : 0;
        }
    }
}
