/* dgraft_sim: only `raftctl sim`, without the libraries that the other commands need. tests/mutants/run builds it. */
#include "tools/lab/sim/campaign/sim_command.h"

int main(int argc, char **argv)
{
    return command_sim(argc, argv);
}
