// One set of ids in calls, in credentials and in /proc.
#include "tools.h"
#include <dirent.h>
#include <sys/prctl.h>

static char *text_at(int folder, const char *format, int id) {
    sprintf(small, format, id);
    long length = read(openat(folder, small, O_RDONLY), large, 9999);
    return large[length < 0 ? 0 : length] = 0, large;
}

static int field(const char *format, int id, const char *key) {
    char *line = strstr(text_at(AT_FDCWD, format, id), key);
    return line ? atoi(line + strlen(key)) : -2;
}

static int times_listed(const char *path, int id) {
    int count = 0;
    DIR *folder = opendir(path);
    for (struct dirent *entry; (entry = readdir(folder));) count += atoi(entry->d_name) == id && entry->d_type == DT_DIR;
    return count;
}

static void describe(pid_t child) {
    int own = 0, parent = 0, group = 0, session = -1;
    char name[32] = "", state = '-';
    sscanf(text_at(open("/proc", O_RDONLY), "%d/stat", child), "%d %s %c %d %d %d", &own, name, &state, &parent, &group, &session);
    note("%s %c %d %d %d %d", name, state, own == child, parent == getpid(), group == getpgrp(), session == getsid(0));
    sprintf(small, "/proc/%d/statm", child), SHOW(access(small, F_OK));
    SHOW(times_listed("/proc", child)), SHOW(field("/proc/%d/status", child, "\nPPid:") == getpid());
    SHOW(atoi(text_at(AT_FDCWD, "/proc/self/task/%d/children", getpid())) == child);
}

CASE(proc_follows_a_child_to_its_end) {
    pid_t child = CHILD(prctl(PR_SET_NAME, "a)b"); nap(400));
    nap(1), describe(child);
    kill(child, SIGSTOP), nap(1), describe(child);
    kill(child, SIGKILL), nap(1), describe(child);
    join(child), describe(child);
}

static void describe_thread(void) {
    int id = syscall(SYS_gettid);
    SHOW(times_listed("/proc/self/task", id)), SHOW(times_listed("/proc/self/task", getpid())), SHOW(times_listed("/proc", id));
    SHOW(field("/proc/self/task/%d/status", id, "\nPid:") == id), SHOW(field("/proc/self/status", 0, "\nPid:") == getpid());
    SHOW(field("/proc/thread-self/status", 0, "Tgid:") == getpid()), SHOW(field("/proc/self/status", 0, "Threads:"));
    readlink("/proc/self", memset(small, 0, 99), 99), SHOW(atoi(small) == getpid());
    readlink("/proc/thread-self", small, 99), SHOW(atoi(strrchr(small, '/') + 1) == id);
}

CASE(proc_lists_threads) { pthread_join(spawn(describe_thread), 0); }

CASE(ps_and_pgrep_find_a_child) {
    CHILD(execlp("sleep", "sleep", "100", NULL)), nap(2);
    shell("exec 2>&1; ps -o comm=,state=,args= -p $(pgrep -P $PPID -x sleep)");
}

CASE(credentials_name_the_sender) {
    pair(SOCK_DGRAM), setsockopt(ends[0], SOL_SOCKET, SO_PASSCRED, &(int){1}, 4);
    pid_t child = CHILD(write(ends[1], "x", 1); pause());
    SHOW(receive_control(ends[0], 1, 0) == child);
}

CASE(calls_take_the_id_of_a_child) {
    pid_t child = CHILD(pause());
    struct iovec part = {small, 4};
    clockid_t clock;
    SHOW(syscall(SYS_ioprio_get, 1, child) >= 0), SHOW(sched_rr_get_interval(child, TIMEOUT(0)));
    SHOW(process_vm_readv(getpid(), &part, 1, &part, 1, 0)), SHOW(clock_getcpuclockid(child, &clock));
    setpgid(child, child), kill(child, SIGKILL), nap(1), SHOW(kill(-child, 0)), join(child), SHOW(kill(-child, 0));
}
