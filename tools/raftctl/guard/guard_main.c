/* lock-guard SOCKET COMMAND [ARGUMENT...]: the guard as a program of its own (guard.h). */
#include "guard.h"
#include "tools/common/cli/cli_standard.h"

#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
    if (argc < 3) {
        (void)fputs(GUARD_NAME ": only `raftctl lock` starts this program\n", stderr);
        return EXIT_FAILURE;
    }

    cli_standard_escape();
    guard_run((int)strtol(argv[1], NULL, 10), argv + 2);
}
