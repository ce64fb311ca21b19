/* Makes calls to the disk fail: the world's failure, as the kernel reports it.

   LD_PRELOAD this with FASTZK_FAULT naming a file.  While that file exists it says, in one line,
       <call> <part of the path> <errno> <skip>        fdatasync /log/ 5 0
   what is to fail: write, direct (a write with O_DIRECT), sync_file_range, fdatasync, fsync, ftruncate, rename, read or stat of
   a file whose path contains the part; errno 0 makes a write short; the first `skip` such calls of each process still succeed.
   After it failed once, it fails for good.  With errno -2 a call adds the line "hangs", waits for the file to go, and succeeds. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

static thread_local int is_inside;
static long seen;

enum { HANG = -2 };

static void hang(const char *while_there)
{
    FILE *told = fopen(while_there, "r+e");
    if (told == NULL)
        return;
    fseek(told, 0, SEEK_END);
    fputs("hangs\n", told);
    fclose(told);
    while (access(while_there, F_OK) == 0)
        usleep(1000);
}

/* -1: let it pass; else the errno, 0 for a short write. */
static int judge_path(const char *call, const char *path)
{
    const char *from = getenv("FASTZK_FAULT");
    char line[512] = "", wanted[32], part[400];
    int code = 0, skip = 0, fd;
    if (from == NULL || is_inside)
        return -1;
    is_inside = 1;
    fd = open(from, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        if (read(fd, line, sizeof line - 1) < 0)
            line[0] = 0;
        close(fd);
    }
    is_inside = 0;
    if (fd < 0 || sscanf(line, "%31s %399s %d %d", wanted, part, &code, &skip) != 4)
        return -1;
    if (strcmp(call, wanted) != 0 || strstr(path, part) == NULL)
        return -1;
    if (__atomic_add_fetch(&seen, 1, __ATOMIC_SEQ_CST) <= skip)
        return -1;
    if (code != HANG)
        return code;
    hang(from);
    return -1;
}

static int judge(const char *call, int fd)
{
    char link[64], path[4200];
    ssize_t size;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    size = readlink(link, path, sizeof path - 1);
    if (size < 0)
        return -1;
    path[size] = 0;
    return judge_path(call, path);
}

#define NEXT(type, name) ((type)dlsym(RTLD_NEXT, name))

#define JUDGED(type, name, arguments, values, judgement)                        \
    type name arguments                                                         \
    {                                                                           \
        int code = judgement;                                                   \
        if (code > 0) {                                                         \
            errno = code;                                                       \
            return -1;                                                          \
        }                                                                       \
        return NEXT(type (*) arguments, #name) values;                          \
    }
#define WITH_FD(name, arguments, values) JUDGED(int, name, arguments, values, judge(#name, fd))

WITH_FD(fdatasync, (int fd), (fd))
WITH_FD(sync_file_range, (int fd, off64_t offset, off64_t size, unsigned flags), (fd, offset, size, flags))
WITH_FD(fsync, (int fd), (fd))
WITH_FD(ftruncate, (int fd, off_t size), (fd, size))
WITH_FD(ftruncate64, (int fd, off64_t size), (fd, size))
JUDGED(int, rename, (const char *old, const char *new), (old, new), judge_path("rename", new))
JUDGED(int, stat64, (const char *path, struct stat64 *into), (path, into), judge_path("stat", path))
JUDGED(int, lstat64, (const char *path, struct stat64 *into), (path, into), judge_path("stat", path))
/* The same two, as a Python calls them that was built for a C library before 2.33: conda's and uv's. */
int __xstat64(int version, const char *path, struct stat64 *into) { return stat64(path, into); }
int __lxstat64(int version, const char *path, struct stat64 *into) { return lstat64(path, into); }
JUDGED(ssize_t, preadv64, (int fd, const struct iovec *into, int count, off64_t at), (fd, into, count, at), judge("read", fd))
JUDGED(ssize_t, pread64, (int fd, void *into, size_t size, off64_t at), (fd, into, size, at), judge("read", fd))
JUDGED(ssize_t, preadv64v2, (int fd, const struct iovec *into, int count, off64_t at, int flags), (fd, into, count, at, flags),
       judge("read", fd))
JUDGED(ssize_t, sendfile64, (int to, int fd, off64_t *at, size_t size), (to, fd, at, size), judge("read", fd))

static ssize_t write_at(int fd, const void *data, size_t size, off64_t offset)
{
    int code = judge("write", fd);
    if (code < 0 && fcntl(fd, F_GETFL) & O_DIRECT)
        code = judge("direct", fd);
    if (code > 0) {
        errno = code;
        return -1;
    }
    if (code == 0)
        size /= 2;
    return NEXT(ssize_t (*)(int, const void *, size_t, off64_t), "pwrite64")(fd, data, size, offset);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) { return write_at(fd, data, size, offset); }
ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset) { return write_at(fd, data, size, offset); }

static ssize_t writev_at(int fd, const struct iovec *parts, int count, off64_t offset)
{
    int code = judge("write", fd);
    if (code > 0) {
        errno = code;
        return -1;
    }
    if (code == 0)
        count = 1; /* the mark without its blocks */
    return NEXT(ssize_t (*)(int, const struct iovec *, int, off64_t), "pwritev64")(fd, parts, count, offset);
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) { return writev_at(fd, parts, count, offset); }
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) { return writev_at(fd, parts, count, offset); }
