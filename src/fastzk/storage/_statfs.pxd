"""Which file system a file is on."""

cdef extern from "<sys/vfs.h>" nogil:
    struct c_statfs "statfs":
        long f_type
    int fstatfs(int fd, c_statfs *found)

cdef extern from "<linux/magic.h>" nogil:
    enum:
        EXT4_SUPER_MAGIC
        RAMFS_MAGIC
        TMPFS_MAGIC
