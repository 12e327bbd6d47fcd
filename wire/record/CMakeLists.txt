dgraft_component(record INCLUDE include SOURCES advice.c crc32c.c record.c refusal.c session_entry.c SEES core LINKS PkgConfig::DGRAFT_ISAL)
dgraft_optimize(record)
