/* same_address PID: prints the address that harness.h gives to a process with this id, for same_address.sh. */
#include <stdlib.h>
#include <unistd.h>

static long given_pid;
#define getpid() given_pid /* NOLINT(readability-identifier-naming) */
#include "harness.h"

int main(int argc, char **argv)
{
    char text[OWN_ADDRESS_BYTES];
    CHECK(argc == 2, "usage: same_address PID");
    given_pid = strtol(argv[1], NULL, 10);
    return puts(own_host(text)) < 0;
}
