/* Chooses the words of messages that say what to do (advice.h). */
#include <dgraft/advice.h>

static bool names_commands; /* set before the process has other threads */

void dgraft_advise_commands(void)
{
    names_commands = true;
}

void dgraft_advise_functions(void)
{
    names_commands = false;
}

const char *dgraft_advice(const char *functions, const char *commands)
{
    return names_commands ? commands : functions;
}
