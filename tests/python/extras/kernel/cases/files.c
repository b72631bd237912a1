// Watches of files, and copies within the kernel.
#include "tools.h"
#include <sys/inotify.h>
#include <sys/sendfile.h>

static int source_file(void) {
    write(creat("source", 0600), pattern(), sizeof large);
    return open("source", O_RDONLY);
}

// A host hides its own reads with `pidfd_getfd`, which a container may forbid.
static int all_events(void) {
    int is_forbidden = syscall(SYS_pidfd_getfd, -1, 0, 0) && errno != EBADF;
    return IN_ALL_EVENTS & ~(is_forbidden * (IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE));
}

// The child then sleeps, which wakes no other process.
#define WATCH(...) ({ \
    lap(), CHILD(nap(1); __VA_ARGS__; nap(400)); \
    int events = ready(watcher, POLLIN, 9); \
    note("%s: %d after %ld", #__VA_ARGS__, events, lap()), SHOW(read(watcher, small, sizeof small)); })

CASE(every_change_of_a_file_wakes_its_watcher) {
    int source = source_file(), file = open("file", O_RDWR | O_CREAT, 0600), watcher = inotify_init1(IN_NONBLOCK);
    inotify_add_watch(watcher, "file", all_events());
    WATCH(write(file, "abc", 3)), WATCH(pwrite(file, "a", 1, 0)), WATCH(writev(file, &(struct iovec){"a", 1}, 1));
    WATCH(ftruncate(file, 1)), WATCH(truncate("file", 2)), WATCH(posix_fallocate(file, 0, 99));
    WATCH(sendfile(file, source, 0, 9)), WATCH(copy_file_range(source, 0, file, 0, 9, 0)), WATCH(futimens(file, 0));
    WATCH(chmod("file", 0644)), WATCH(link("file", "other")), WATCH(rename("file", "moved")), WATCH(unlink("moved"));
    inotify_add_watch(watcher, "source", IN_ACCESS), WATCH(pread(source, small, 1, 0));
    inotify_add_watch(watcher, ".", IN_CREATE | IN_DELETE);
    WATCH(mkdir("folder", 0700)), WATCH(rmdir("folder")), WATCH(symlink("a", "b")), WATCH(creat("new", 0600));
}

CASE(a_watcher_of_a_folder_sees_only_the_reads_of_programs) {
    int source = source_file(), file = open("source", O_RDWR), watcher = inotify_init1(IN_NONBLOCK);
    write(creat("old", 0600), "abc", 3), fsync(file), inotify_add_watch(watcher, ".", all_events());
    write(file, "abc", 3), read(source, small, 1), close(open("source", O_WRONLY | O_TRUNC)), write(file, "abc", 3);
    msync(mmap(0, 3, PROT_WRITE, MAP_SHARED, file, 0), 3, MS_SYNC), fsync(file), rename("source", "old"), unlink("old");
    char *end = large + read(watcher, large, sizeof large);
    for (struct inotify_event *event = (void *)large; (char *)event < end; event = (void *)(event->name + event->len))
        note("%x %.*s", event->mask, event->len, event->name);
}

CASE(syncs_check_their_arguments) {
    int file = source_file(), folder = open(".", O_RDONLY);
    char *memory = mmap(0, 8192, PROT_READ, MAP_SHARED, file, 0);
    SHOW(msync(memory + 100, 1, MS_SYNC)), SHOW(msync(memory, 1, MS_SYNC | MS_ASYNC)), SHOW(msync(memory, 1, 64));
    SHOW(msync(memory, 0, MS_SYNC)), SHOW(msync(memory, 1, MS_ASYNC)), SHOW(msync(memory, 8192, MS_SYNC));
    munmap(memory + 4096, 4096), SHOW(msync(memory, 8192, MS_SYNC));
    pipe(ends), SHOW(fsync(ends[0])), SHOW(fsync(99)), SHOW(fdatasync(open("/dev/null", O_WRONLY)));
    SHOW(fsync(open(".", O_PATH))), SHOW(fsync(folder)), SHOW(fdatasync(file)), SHOW(syncfs(99));
    SHOW(sync_file_range(file, 0, 0, 8)), SHOW(sync_file_range(file, -1, 0, 2)), SHOW(sync_file_range(99, 0, 0, 2));
    SHOW(sync_file_range(ends[0], 0, 0, 2)), SHOW(sync_file_range(file, 0, 0, 7));
}

CASE(sendfile_copies_to_files_sockets_and_pipes) {
    int source = source_file();
    off_t offset = 5;
    SHOW(sendfile(creat("copy", 0600), source, 0, 70000)), SHOW(drain(open("copy", O_RDONLY)));
    pair(SOCK_STREAM), SHOW_TRANSFER(sendfile(ends[1], source, &offset, 900000)), SHOW(offset);
    pair(SOCK_STREAM), SHOW_TRANSFER(sendfile(ends[1], source, 0, 1 << 30));
    pipe(ends), write(ends[1], large, 65536), SHOW_TRANSFER(sendfile(ends[1], source, &offset, 9));
    pair(SOCK_STREAM), sendfile(ends[1], source, &offset, 9), SHOW(fcntl(ends[1], F_GETFL)), SHOW(sendfile(-1, source, 0, 1));
}

CASE(tee_and_vmsplice_wait_for_their_pipes) {
    int copy[2];
    pipe(ends), pipe(copy), SHOW(tee(ends[0], copy[1], 9, SPLICE_F_NONBLOCK));
    CHILD(nap(1); vmsplice(ends[1], &(struct iovec){"abc", 3}, 1, 0); nap(400));
    SHOW(tee(ends[0], copy[1], 9, 0)), SHOW(lap()), SHOW(read(copy[0], small, 9)), SHOW(read(ends[0], small, 9));
}

// Copies as Go does: through a pipe, or with reads and writes if the first splice gives EINVAL.
static long relay(int source, int target) {
    int middle[2];
    long total = 0, count;
    for (pipe(middle); (count = splice(source, 0, middle[1], 0, 1 << 20, 0)) > 0;)
        for (long moved; count > 0; count -= moved, total += moved)
            if ((moved = splice(middle[0], 0, target, 0, count, 0)) < 0) return -1;
    if (count < 0 && errno == EINVAL && !total)
        while ((count = read(source, large, 65536)) > 0) total += write(target, large, count);
    return count < 0 ? -1 : total;
}

CASE(splice_works_or_lets_a_program_fall_back) {
    pair(SOCK_STREAM);
    CHILD(nap(1); relay(source_file(), ends[1])), close(ends[1]);
    SHOW(relay(ends[0], creat("copy", 0600))), SHOW(drain(open("copy", O_RDONLY)));
    shell("seq 50000 | grep 1 > /dev/null && cp copy second && cat second | cmp - source");
}

static long modified(const char *path) {
    struct stat status;
    return stat(path, &status) ?: status.st_mtime;
}

#define SHOW_CHANGED_FOLDERS(...) ({ \
    for (int index = 0; index < 2; index++) utimensat(AT_FDCWD, index ? "a" : "b", (struct timespec[]){{5}, {5}}, 0); \
    SHOW(__VA_ARGS__), SHOW(modified("a") != 5), SHOW(modified("b/") != 5); })

CASE(a_truncation_changes_the_time_of_a_file_and_that_of_its_link_does_not) {
    futimens(creat("file", 0600), (struct timespec[]){{5}, {5}}), symlink("file", "link");
    lutimes("link", (struct timeval[]){{7}, {7}}), SHOW(modified("file")), shell("stat -c %Y link");
    truncate("link", 3), SHOW(modified("file") > 7);
}

CASE(a_name_changes_the_time_of_its_own_folder) {
    mkdir("a", 0700), mkdir("b", 0700);
    SHOW_CHANGED_FOLDERS(creat("a/file", 0600)), SHOW_CHANGED_FOLDERS(rename("a/file", "b/file"));
    SHOW_CHANGED_FOLDERS(unlinkat(open("b", O_RDONLY), "file", 0)), SHOW_CHANGED_FOLDERS(mkdir("a/inner/", 0700));
    SHOW_CHANGED_FOLDERS(mkdir("a", 0700)), SHOW_CHANGED_FOLDERS(unlink("a/none"));
    rename("b", "a/b"), rename("a", "c"), SHOW(modified("c/b"));
    shell("exec 2>&1; head -c 200000 /dev/zero > c/file; tar cf - c | (sleep 0.1; tar xf - -C $(mktemp -dp .))");
}
