/* Names the function that the linker's --wrap puts in place of one of link_names.h. */
#ifndef TESTS_WRAP_NAME_H
#define TESTS_WRAP_NAME_H

#include <dgraft/version.h>

#define WRAP_TEXT(layout)   #layout
#define WRAP_SUFFIX(layout) "_layout_" WRAP_TEXT(layout)

/* Follows a declaration. In CMake, the option is --wrap=NAME${DGRAFT_SUFFIX}. */
#define WRAPS(name) __asm__("__wrap_" #name WRAP_SUFFIX(DGRAFT_LAYOUT))

#endif
