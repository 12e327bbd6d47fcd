/* Takes the place of libgit2, which Criterion uses only to print differences for its newer assertions. Criterion starts a
 * process for each test, and loading that library and the dozen that it needs is most of the cost of a short one. */

int git_libgit2_init(void);
int git_libgit2_init(void)
{
    return 1;
}

int git_libgit2_shutdown(void);
int git_libgit2_shutdown(void)
{
    return 0;
}

int git_diff_buffers(void);
int git_diff_buffers(void)
{
    return -1;
}
