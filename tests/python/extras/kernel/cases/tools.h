// Tools for the cases of descriptors, signals and timers.
#include "case.h"
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>

static int ends[2];
static char large[1 << 20], small[256];
static volatile int handled;
static siginfo_t last;

static void count_signal(int signal, siginfo_t *information, void *context) { handled++, last = *information; }

static void handle(int signal, int flags) {
    sigaction(signal, &(struct sigaction){.sa_sigaction = count_signal, .sa_flags = flags | SA_SIGINFO}, 0);
}

// Blocks a signal, and returns the set of it.
static sigset_t *block(int signal) {
    static sigset_t set;
    sigemptyset(&set), sigaddset(&set, signal), sigprocmask(SIG_BLOCK, &set, 0);
    return &set;
}

// Sends a signal to this process after some ticks.
static void signal_after(long count, int signal) {
    pid_t self = getpid();
    CHILD(nap(count); kill(self, signal); pause());
}

static pthread_t spawn(void (*function)(void)) {
    pthread_t thread;
    pthread_create(&thread, 0, (void *(*)(void *))function, 0);
    return thread;
}

#define SETTING(first, period) (&(struct itimerspec){ticks(period), ticks(first)})
#define TIMEOUT(count) ((struct timespec[]){ticks(count)})

static struct timespec *after(clockid_t clock, long count) {
    static struct timespec time;
    clock_gettime(clock, &time);
    long nanoseconds = time.tv_nsec + count * tick_ms * 1000000;
    time = (struct timespec){time.tv_sec + nanoseconds / 1000000000, nanoseconds % 1000000000};
    return &time;
}

static int start_timer(long first, long period, int flags) {
    int timer = timerfd_create(CLOCK_MONOTONIC, flags);
    timerfd_settime(timer, 0, SETTING(first, period), 0);
    return timer;
}

// Reads the count of a timerfd or an eventfd.
static long take(int descriptor) {
    long count = 0;
    return read(descriptor, &count, 8) < 0 ? -1 : count;
}

static void pair(int type) { socketpair(AF_UNIX, type, 0, ends); }

static char *pattern(void) {
    for (int index = 0; index < sizeof large; index++) large[index] = index % 251;
    return large;
}

// Reads to the end, and returns a checksum.
static long drain(int descriptor) {
    unsigned sum = 0;
    for (long count; (count = read(descriptor, large, 50000)) > 0;)
        for (int index = 0; index < count; index++) sum = sum * 31 + large[index] + 1;
    return sum;
}

// Shows the result of a write to ends[1], and the checksum of a reader that starts after two ticks.
#define SHOW_TRANSFER(...) ({ \
    pid_t reader = CHILD(close(ends[1]); nap(2); SHOW(drain(ends[0]))); \
    SHOW(__VA_ARGS__), close(ends[1]), join(reader); })

static struct { struct cmsghdr header; int values[4]; } control;

static long send_descriptor(int socket, int descriptor) {
    control.header = (struct cmsghdr){.cmsg_len = CMSG_LEN(4), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    control.values[0] = descriptor;
    struct iovec part = {"d", 1};
    return sendmsg(socket, &(struct msghdr){.msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = CMSG_SPACE(4)}, 0);
}

// Receives bytes, and returns the first integer of their ancillary data.
static int receive_control(int socket, int length, int flags) {
    struct iovec part = {small, length};
    struct msghdr header = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    return recvmsg(socket, &header, flags) == length && header.msg_controllen ? control.values[0] : -1;
}

// Runs a shell script, and records its output and status.
static void shell(const char *script) {
    FILE *output = popen(script, "r");
    while (fgets(small, sizeof small, output)) note("| %s", strtok(small, "\n"));
    note("%s: %d", script, pclose(output));
}
