/* Converts bytes to JSON. */
#ifndef HEX_VALUE_H
#define HEX_VALUE_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

/* Returns a string of hexadecimal digits, two for each byte; NULL if there is no memory. */
json_t *hex_value(const uint8_t *bytes, size_t size);

#endif
