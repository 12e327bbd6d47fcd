/* The node's health: whether it takes part, and which faults the modules have found (base.h). */
#include "base.h"
#include "storage/room/shortage.h"

/* How long entries may be unreadable before the disk counts as failed. The path to a disk may recover. */
#define UNREAD_NS (30 * NS_PER_S)

/* After a pause of this length without a failed read, the time begins again. Failed reads are repeated more often. */
#define READABLE_NS (5 * NS_PER_S)

void dgraft_health_notice_damage(struct base *base, const struct dgraft_why *why)
{
    base->health.damage.noticed = true;
    base->health.damage.why = *why;
    dgraft_base_note_change(base);
}

void dgraft_health_notice_fatal(struct base *base, const struct dgraft_why *why)
{
    base->health.damage.fatal = true;
    base->health.damage.why = *why;
    dgraft_base_note_change(base);
}

void dgraft_health_notice_unreadable(struct base *base, dgraft_index first, enum dgraft_status status,
                                     const struct dgraft_why *why)
{
    struct health_unread *unread = &base->health.damage.unread;
    if (unread->newest_ns == 0 || base->now_ns - unread->newest_ns >= READABLE_NS) {
        unread->since_ns = base->now_ns;
        dgraft_base_log(base, DGRAFT_LOG_ERROR, "entries from index %llu on cannot be read; trying again: %s",
                        (unsigned long long)first, why->text);
    }

    unread->newest_ns = base->now_ns;
    if (dgraft_why_is_shortage(why)) {
        unread->since_ns = base->now_ns;
    } else if (status == DGRAFT_STATUS_IO && base->now_ns - unread->since_ns >= UNREAD_NS) {
        dgraft_health_notice_fatal(base, why);
    }
}

bool dgraft_health_take_damage(struct base *base)
{
    base->health.damage.noticed = false;
    return !base->health.halted && !base->health.damage.reported;
}

bool dgraft_health_await_snapshot(struct base *base, const struct dgraft_why *why)
{
    if (base->health.damage.saves_first) {
        return false;
    }
    base->health.damage.saves_first = true;
    base->health.damage.why = *why;
    return true;
}

void dgraft_health_snapshot_made(struct base *base)
{
    if (base->health.damage.saves_first) {
        base->health.damage.noticed = true;
        dgraft_base_request_turn(base);
    }
}

struct dgraft_event dgraft_health_damage_event(struct base *base, const struct dgraft_why *why)
{
    base->health.damage.reported = true;
    dgraft_base_log(base, DGRAFT_LOG_ERROR, "stored data cannot be read: %s; checking the whole directory", why->text);
    return (struct dgraft_event){.kind = DGRAFT_EVENT_DAMAGED};
}

struct dgraft_event dgraft_health_disk_event(struct base *base)
{
    base->health.reported_full = !base->health.reported_full;
    return (struct dgraft_event){.kind = DGRAFT_EVENT_DISK,
                                 .u.disk = {.full = base->health.reported_full, .keeps_tail = true}};
}

struct dgraft_event dgraft_health_reluctance_event(struct base *base)
{
    base->health.reluctant = !base->health.reluctant;
    return (struct dgraft_event){.kind = DGRAFT_EVENT_RELUCTANCE, .u.reluctance.reluctant = base->health.reluctant};
}

void dgraft_health_want_reopen(struct base *base)
{
    base->health.reopen_wanted = true;
}

void dgraft_health_begin_reopen(struct base *base)
{
    base->health.reopen_wanted = false;
    base->health.damage.reported = false;
}

void dgraft_health_stop(struct base *base)
{
    base->health.halted = true;
}

void dgraft_health_resume(struct base *base)
{
    base->health.halted = false;
}

void dgraft_health_reset(struct base *base)
{
    struct health *health = &base->health;
    health->reported_full = false;
    health->reluctant = false;
    health->reopen_wanted = false;
    health->damage = (struct health_damage){.why = health->damage.why, .unread = health->damage.unread};
}
