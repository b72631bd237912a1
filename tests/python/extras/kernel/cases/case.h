// The frame of a topic's program: `program CASE TICK_MS [FILE]` runs one case, and writes what it has observed.
//
// A case has its own process group and folder, and touches nothing else. It must observe only what every correct
// kernel gives: no ids, ports or addresses, and times only in ticks, which grow on a loaded machine.
// A case whose name starts with `slow_` runs only in the full tier.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define BAD_POINTER ((void *)8)
#define LIMIT_TICKS 500

static struct { const char *name; void (*run)(void); } cases[256];
static int case_count;
static long tick_ms;
// Observations go to shared memory, because a system call could hide a missing wake-up.
static struct { int length; char text[1 << 20]; } *notes;

#define CASE(title) \
    static void title(void); \
    __attribute__((constructor)) static void add_##title(void) { \
        cases[case_count].name = #title, cases[case_count++].run = title; \
    } \
    static void title(void)

// Records a line, with the arguments of printf.
static void note(const char *format, ...) {
    char line[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line - 1, format, arguments);
    va_end(arguments);
    int length = strlen(strcat(line, "\n"));
    memcpy(notes->text + __atomic_fetch_add(&notes->length, length, __ATOMIC_SEQ_CST), line, length);
}

static long shown(const char *text, long value) {
    value == -1 ? note("%s: %s", text, strerror(errno)) : note("%s = %ld", text, value);
    return value;
}

// Records and returns the value of an expression. For -1, it records errno.
#define SHOW(...) shown(#__VA_ARGS__, (errno = 0, (long)(__VA_ARGS__)))

// Runs statements in a child process, and returns its id.
#define CHILD(...) ({ pid_t forked = fork(); if (!forked) { __VA_ARGS__; _exit(0); } forked; })

static struct timespec ticks(long count) {
    return (struct timespec){count * tick_ms / 1000, count * tick_ms % 1000 * 1000000};
}

static struct timeval ticks_timeval(long count) {
    return (struct timeval){ticks(count).tv_sec, ticks(count).tv_nsec / 1000};
}

// Rounds a duration to ticks.
static long in_ticks(struct timespec time) { return (time.tv_sec * 1000 + time.tv_nsec / 1000000 + tick_ms / 2) / tick_ms; }

static void nap(long count) {
    struct timespec rest = ticks(count);
    while (nanosleep(&rest, &rest)) {}
}

// Returns the ticks since its last call, or since the start of the case.
static long lap(void) {
    static struct timespec last;
    struct timespec before = last;
    clock_gettime(CLOCK_MONOTONIC, &last);
    return in_ticks((struct timespec){last.tv_sec - before.tv_sec, last.tv_nsec - before.tv_nsec});
}

// Waits for events of a descriptor for at most `count` ticks, and returns those that have occurred.
static int ready(int descriptor, int events, long count) {
    struct pollfd entry = {descriptor, events};
    return poll(&entry, 1, count * tick_ms) < 0 ? -1 : entry.revents;
}

// Waits for a child, and returns its status.
static int join(pid_t child) {
    int status = -1;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {}
    return status;
}

static pid_t group;
static void end_case(int signal) { kill(-group, SIGKILL); }

int main(int count, char **arguments) {
    char folder[] = "case-XXXXXX";
    int index = 0;
    while (strcmp(cases[index].name, arguments[1])) index++;
    tick_ms = atol(arguments[2]);
    notes = mmap(0, sizeof *notes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    group = CHILD(
        if (setpgid(0, 0) || !mkdtemp(folder) || chdir(folder)) _exit(1);
        if (syscall(SYS_close_range, 3, ~0U, 0)) _exit(1); // those of the caller
        for (int number = 1; number < SIGSYS; number++) signal(number, SIG_DFL); // the caller may ignore some
        lap();
        cases[index].run());
    if (group < 0) return 1;
    signal(SIGALRM, end_case);
    alarm(LIMIT_TICKS * tick_ms / 1000);
    waitid(P_PID, group, &(siginfo_t){}, WEXITED | WNOWAIT); // the id stays reserved
    end_case(0);
    note("status %d", join(group));
    return fputs(notes->text, count > 3 ? fopen(arguments[3], "a") : stdout) < 0;
}
