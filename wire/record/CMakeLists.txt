dgraft_component(record INCLUDE include SOURCES advice.c crc32c.c crc32c_fallback.c record.c refusal.c remedy_table.c
    session_entry.c SEES core LINKS Threads::Threads)
dgraft_optimize(record)
