/* What the library for LD_PRELOAD and the extension agree on. */
#ifndef SQL_PRELOAD_H
#define SQL_PRELOAD_H

/* If a VFS has this name, it is the system's own: "unix" then leads to the extension. */
#define SQL_SYSTEM_VFS_NAME "dgraft-unix"

#define SQL_FILE_BYTES_PRELOADED 512 /* at least the extension's szOsFile */

#endif
