/* What the library for LD_PRELOAD and the extension agree on. */
#ifndef SQL_PRELOAD_H
#define SQL_PRELOAD_H

/* If a VFS has this name, it is the system's own: "unix" then leads to the extension. */
#define SQL_SYSTEM_VFS_NAME "dgraft-unix"

#define SQL_FILE_BYTES_PRELOADED 512 /* at least the extension's szOsFile */

/* The fields of sqlite3_api_routines that the extension calls. */
#define SQL_FUNCTIONS_OF_EXTENSION(X)                                                                                  \
    X(file_control)                                                                                                    \
    X(libversion_number) X(log) X(mprintf) X(uri_boolean) X(uri_key) X(uri_parameter) X(vfs_find) X(vfs_register)

#endif
