/* I-CAUSE: a member is added or removed, and the version rises, only for a request that was made before, and was not
 * refused. So a request that is NOT_DONE never takes effect, unless another one asks for the same. */
#include "tests/protocol/sim/sim_run.h"

#include <stdlib.h>

struct sim_cause *sim_cause_new(struct sim_run *run, enum sim_effect_kind effect, uint32_t subject)
{
    struct sim_cause *cause = malloc(sizeof *cause);
    if (cause == NULL) {
        sim_check_fail(&run->check, "out of memory");
        return NULL;
    }

    *cause = (struct sim_cause){.next = run->causes,
                                .effect = effect,
                                .subject = subject,
                                .begun_ns = run->now_ns,
                                .begun_commit = run->check.committed_last};
    run->causes = cause;
    return cause;
}

static bool check_cause(struct sim_run *run, enum sim_effect_kind effect, uint32_t subject, dgraft_index index)
{
    static const char *const texts[] = {
        [SIM_ADDS] = "adds node", [SIM_REMOVES] = "removes node", [SIM_UPGRADES] = "raises the version to"};
    for (const struct sim_cause *cause = run->causes; cause != NULL; cause = cause->next) {
        if (cause->effect == effect && cause->subject == subject && !cause->refused &&
            (cause->settled_at == 0 || index <= cause->settled_at || cause->begun_ns <= run->began_ns) &&
            (cause->begun_commit < index || cause->begun_ns <= run->began_ns)) {
            return true;
        }
    }
    return sim_check_fail(&run->check, "I-CAUSE: entry %llu %s %u, and every request for that was refused",
                          (unsigned long long)index, texts[effect], subject);
}

static bool is_committed(const struct sim_check *check, struct dgraft_position position)
{
    return position.index <= check->committed_last && check->committed[position.index].term == position.term;
}

static bool check_members(struct sim_run *run, const struct sim_membership *now)
{
    const dgraft_index index = now->position.index;
    const struct sim_membership *before =
        sim_members_at(&run->check, (struct dgraft_position){index - 1, run->check.committed[index - 1].term});
    const dgraft_node_set members = dgraft_membership_all(&now->membership);

    for (dgraft_node_set left = before != NULL ? members ^ dgraft_membership_all(&before->membership) : 0; left != 0;
         left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (!check_cause(run, dgraft_node_set_has(members, id) ? SIM_ADDS : SIM_REMOVES, id, index)) {
            return false;
        }
    }
    return true;
}

bool sim_causes_check(struct sim_run *run)
{
    const struct sim_check *check = &run->check;
    bool good = true;
    for (uint32_t i = 0; i < check->members.count && good; i++) {
        const struct sim_membership *members = &check->members.items[i];
        good = members->position.index <= 1 || !is_committed(check, members->position) || check_members(run, members);
    }

    for (uint32_t i = 0; i < check->versions.count && good; i++) {
        const struct sim_upgrade *upgrade = &check->versions.upgrades[i];
        good = !is_committed(check, upgrade->position) ||
               check_cause(run, SIM_UPGRADES, upgrade->version, upgrade->position.index);
    }
    return good;
}

void sim_causes_free(struct sim_run *run)
{
    for (struct sim_cause *cause = run->causes, *next; cause != NULL; cause = next) {
        next = cause->next;
        free(cause);
    }
}
