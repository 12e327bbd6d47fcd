#include "sim_counts.h"

#include <dgraft/driver.h>

static const char *const texts[SIM_COUNT_TOTAL] = {
#define SIM_COUNT_TEXT(name, text) text,
    SIM_COUNT_TABLE(SIM_COUNT_TEXT)
#undef SIM_COUNT_TEXT
};

const char *sim_count_text(enum sim_count which)
{
    return which < SIM_COUNT_TOTAL ? texts[which] : "?";
}

void sim_counts_add(struct sim_counts *to, const struct sim_counts *from)
{
    for (int i = 0; i < SIM_COUNT_TOTAL; i++) {
        to->of[i] += from->of[i];
    }
}

void sim_counts_add_traffic(struct sim_counts *to, struct sim_traffic *seen, const struct dgraft_driver_status *status)
{
    struct sim_traffic now = {.bursts_whole = status->fragments.bursts_received,
                              .bursts_broken = status->fragments.bursts_broken};
    for (int i = 0; i < DGRAFT_REFUSAL_TOTAL; i++) {
        now.refused += status->refused[i];
    }

    to->of[SIM_COUNT_DATAGRAM_REFUSED] += now.refused - seen->refused;
    to->of[SIM_COUNT_BURST_WHOLE] += now.bursts_whole - seen->bursts_whole;
    to->of[SIM_COUNT_BURST_BROKEN] += now.bursts_broken - seen->bursts_broken;
    *seen = now;
}
