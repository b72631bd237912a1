// Applies the steps in its arguments to files. Each step is "CALL FILE OFFSET LENGTH BYTE".
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/uio.h>
#include <unistd.h>

#define IS(name) (strcmp(call, name) == 0)

static char data[1 << 16];

static long store(int file, long offset, long length, int syncs) {
    long size = lseek(file, 0, SEEK_END);
    if (offset + length > size) return 0;
    char *memory = mmap(0, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    memcpy(memory + offset, data, length);
    return (syncs ? msync(memory, size, MS_SYNC) : 0) | munmap(memory, size);
}

static long copy(int file, long offset, long length, int sends) {
    int source = open("source", O_RDWR | O_CREAT, 0666);
    pwrite(source, data, length, 0);
    long result = sends ? sendfile(file, source, 0, length) : copy_file_range(source, 0, file, &offset, length, 0);
    return result | close(source) | unlink("source");
}

static long apply(char *call, char *name, int file, long offset, long length) {
    struct iovec parts[] = {{data, 1}, {data, length - 1}};
    char other[] = {'a' + offset % 3, 0};
    if (IS("write") || IS("append") || IS("o_trunc")) return write(file, data, length);
    if (IS("o_sync")) return fsync(file) | write(file, data, length);
    if (IS("writev")) return writev(file, parts, 2);
    if (IS("sendfile") || IS("copy")) return copy(file, offset, length, IS("sendfile"));
    lseek(file, 0, SEEK_SET);
    if (IS("pwrite")) return pwrite(file, data, length, offset);
    if (IS("pwritev")) return pwritev(file, parts, 2, offset);
    if (IS("ftruncate")) return ftruncate(file, offset);
    if (IS("truncate")) return truncate(name, offset);
    if (IS("fallocate")) return fallocate(file, 0, offset, length);
    if (IS("punch")) return fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length);
    if (IS("mmap") || IS("msync")) return store(file, offset, length, IS("msync"));
    if (IS("fsync")) return fsync(file);
    if (IS("fdatasync")) return fdatasync(file);
    if (IS("sync")) return sync(), 0;
    if (IS("rename")) return rename(name, other);
    if (IS("link")) return access(other, F_OK) ? link(name, other) : 0;
    if (IS("unlink")) return unlink(name);
    return IS("idle") ? (long)sleep(100) : -1;
}

int main(int count, char **steps) {
    for (int index = 1; index < count; index++) {
        char call[16], name[16];
        long offset, length, byte;
        sscanf(steps[index], "%15s %15s %ld %ld %ld", call, name, &offset, &length, &byte);
        memset(data, byte, length);
        int flags = IS("append") ? O_APPEND : IS("o_trunc") ? O_TRUNC : IS("o_sync") ? O_SYNC : 0;
        int file = open(name, O_RDWR | O_CREAT | flags, 0666);
        lseek(file, offset, SEEK_SET);
        if (apply(call, name, file, offset, length) < 0) return perror(steps[index]), 1;
        close(file);
    }
}
