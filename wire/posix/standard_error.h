/* Writes to the standard error of a program that has not asked for it. */
#ifndef DGRAFT_STANDARD_ERROR_H
#define DGRAFT_STANDARD_ERROR_H

#include <stdbool.h>

/* Returns false if descriptor 2 may have become one of the program's own files. */
bool dgraft_stderr_is_log(void);

/* Prints "dgraft: LINE". The line is dropped if writing it could block the program, or end it. */
void dgraft_stderr_print(const char *line);

#endif
