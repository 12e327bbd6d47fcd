#include "printable_stream.h"

#include <stdlib.h>
#include <sys/types.h>

static unsigned long written;

static ssize_t check(void *context, const char *bytes, size_t size)
{
    (void)context;
    for (size_t i = 0; i < size; i++) {
        /* Characters outside of ASCII may be there: the tests of cli_escape look which. */
        if (bytes[i] != '\n' && ((unsigned char)bytes[i] < ' ' || bytes[i] == 0x7f)) {
            abort();
        }
    }
    written += size;
    return (ssize_t)size;
}

FILE *printable_stream(void)
{
    static FILE *stream;
    if (stream == NULL) {
        stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = check});
    }
    if (stream == NULL) {
        abort();
    }
    return stream;
}

unsigned long printable_stream_end(FILE *stream)
{
    if (fflush(stream) != 0) {
        abort();
    }
    const unsigned long before = written;
    written = 0;
    return before;
}
