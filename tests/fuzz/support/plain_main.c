/* Stands in for a fuzzing engine: runs a target once on each file that is named. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#define INPUT_BYTES_MAX (1u << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int main(int argc, char **argv)
{
    static uint8_t input[INPUT_BYTES_MAX];
    for (int i = 1; i < argc; i++) {
        FILE *file = fopen(argv[i], "rb");
        const size_t size = file != NULL ? fread(input, 1, sizeof input, file) : 0;
        if (file == NULL || !feof(file)) {
            (void)fprintf(stderr, "%s is unreadable, or not smaller than %u bytes\n", argv[i], INPUT_BYTES_MAX);
            exit(EXIT_FAILURE);
        }
        (void)fclose(file);
        (void)LLVMFuzzerTestOneInput(input, size);
    }
    return EXIT_SUCCESS;
}
