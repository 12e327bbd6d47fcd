/* The vector table for QEMU's MPS2 board: a first stack, and newlib's start-up code, which calls main. Link it at
 * address 0. On a real board, use the vendor's start-up code instead. */
#include <stdint.h>

void _start(void); /* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

__attribute__((section(".vectors"), used)) static const struct {
    uintptr_t stack;
    void (*reset)(void);
} vectors = {0x20400000, _start};
