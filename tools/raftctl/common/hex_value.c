#include "hex_value.h"

#include <stdlib.h>

json_t *hex_value(const uint8_t *bytes, size_t size)
{
    static const char digits[] = "0123456789abcdef";
    char *text = malloc(2 * size + 1);
    json_t *value = NULL;
    if (text != NULL) {
        for (size_t i = 0; i < size; i++) {
            text[2 * i] = digits[bytes[i] >> 4];
            text[2 * i + 1] = digits[bytes[i] & 15];
        }
        value = json_stringn(text, 2 * size);
    }
    free(text);
    return value;
}
