/* Keeps a loaded library from standing in for others of the same name. */
#ifndef DGRAFT_SQL_SONAME_H
#define DGRAFT_SQL_SONAME_H

#include <stdbool.h>

/* The dynamic linker gives a loaded library to every module that asks for its SONAME, without a search. This shortens
 * that name in memory, so a module gets the library only if its own search finds the same file. `library` must have
 * been opened by its path, because the linker also remembers the name that it was given. Returns false on failure. */
bool sql_soname_hide(void *library);

#endif
