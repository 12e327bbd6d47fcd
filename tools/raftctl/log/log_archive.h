/* Shows the folders of an archive as one log, in which each entry appears once. */
#ifndef LOG_ARCHIVE_H
#define LOG_ARCHIVE_H

#include "log_show.h"

/* As log_show, for the directory of an archive, or one of its folders. */
bool log_show_archive(const struct log_options *options, struct dgraft_fs *fs, const char *root);

#endif
