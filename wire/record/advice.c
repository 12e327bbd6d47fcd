/* Chooses the words of messages that say what to do (advice.h, remedies.h). */
#include "remedies.h"

#include <stdatomic.h>

static bool names_commands; /* set before the process has other threads */
static bool is_tool;        /* the same; it stays set while raftctl describes another program's files */
static atomic_bool uses_replica;

void dgraft_advise_commands(void)
{
    names_commands = true;
    is_tool = true;
}

void dgraft_advise_functions(void)
{
    names_commands = false;
}

const char *dgraft_advice(const char *functions, const char *commands)
{
    return names_commands ? commands : functions;
}

void dgraft_remedy_use_replica(void)
{
    atomic_store(&uses_replica, true);
}

const char *dgraft_remedy(const char *node, const char *replica, const char *commands)
{
    return is_tool ? commands : atomic_load(&uses_replica) ? replica : node;
}
