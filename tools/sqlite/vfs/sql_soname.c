/* Changes the entry DT_SONAME of a loaded library (sql_soname.h). The linker keeps no copy of it until a module asks
 * for that name. */
#include "sql_soname.h"

#include <dlfcn.h>
#include <link.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

struct page {
    uintptr_t address;
    uintptr_t bytes;
    int protection; /* 0: no loaded object has the page */
};

/* The linker makes the whole pages of PT_GNU_RELRO read-only, whatever their segment allows. */
static int find_protection(struct dl_phdr_info *object, size_t size, void *context)
{
    struct page *page = context;
    bool is_relro = false;
    (void)size;
    for (const ElfW(Phdr) *header = object->dlpi_phdr; header < object->dlpi_phdr + object->dlpi_phnum; header++) {
        const uintptr_t begin = object->dlpi_addr + header->p_vaddr;
        const uintptr_t end = begin + header->p_memsz;
        if (page->address + page->bytes <= begin || page->address >= end) {
            continue;
        }

        if (header->p_type == PT_LOAD) {
            page->protection = PROT_READ | ((header->p_flags & PF_W) != 0 ? PROT_WRITE : 0) |
                               ((header->p_flags & PF_X) != 0 ? PROT_EXEC : 0);
        } else if (header->p_type == PT_GNU_RELRO) {
            is_relro = page->address + page->bytes <= end;
        }
    }

    page->protection = is_relro ? PROT_READ : page->protection;
    return page->protection != 0;
}

bool sql_soname_hide(void *library)
{
    struct link_map *map = NULL;
    if (dlinfo(library, RTLD_DI_LINKMAP, &map) != 0) {
        return false;
    }

    ElfW(Dyn) *entry = map->l_ld;
    while (entry->d_tag != DT_NULL && entry->d_tag != DT_SONAME) {
        entry++;
    }
    if (entry->d_tag == DT_NULL) {
        return true;
    }

    struct page page = {.bytes = (uintptr_t)sysconf(_SC_PAGESIZE)};
    char *start = (char *)&entry->d_un - (uintptr_t)&entry->d_un % page.bytes;
    page.address = (uintptr_t)start;
    if (dl_iterate_phdr(find_protection, &page) == 0 ||
        mprotect(start, page.bytes, page.protection | PROT_WRITE) != 0) {
        return false;
    }

    entry->d_un.d_val++; /* the name loses its first letter */
    return mprotect(start, page.bytes, page.protection) == 0;
}
