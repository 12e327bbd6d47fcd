/* Settings of the heap for the tools. */
#ifndef CLI_HEAP_H
#define CLI_HEAP_H

/* Keeps up to 32 MiB of freed memory, instead of returning it to the system and requesting it again. This helps
 * programs that use nng, which allocates each received message: a few large ones are a megabyte. Call it before threads
 * are started. */
void cli_heap_keep(void);

#endif
