// Scenarios that assert the behavior of system calls in virtual time. Each exits with status 0 if it holds.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static int ends[2];
static char large[1 << 20];
static volatile int flag;

// Returns the time since the previous call, in tenths of a second.
static long lap(void) {
    static double previous;
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    double elapsed = time.tv_sec + time.tv_nsec / 1e9 - previous;
    previous += elapsed;
    return elapsed * 10 + 0.5;
}

static pthread_t spawn(void *(*function)(void *)) {
    pthread_t thread;
    assert(pthread_create(&thread, NULL, function, NULL) == 0);
    return thread;
}

static void count(int signal) { flag++; }
static void handle(int signal, int flags) {
    sigaction(signal, &(struct sigaction){.sa_handler = count, .sa_flags = flags}, NULL);
}
static void *set_flag_later(void *unused) { sleep(1); flag = 1; return NULL; }
static void *disturb(void *unused) { for (;;) { usleep(300000); close(dup(0)); } }
static void *exec_later(void *unused) { sleep(1); execlp("true", "true", NULL); abort(); }
static void *write_later(void *unused) {
    sleep(2);
    assert(write(ends[1], large, sizeof large) == sizeof large);
    close(ends[1]);
    return NULL;
}

static void timeouts(void) {
    spawn(disturb);
    assert(poll(&(struct pollfd){0, POLLIN}, 1, 2000) == 0 && lap() == 20);
    fd_set set = {0};
    FD_SET(0, &set);
    struct timeval timeout = {3, 0};
    assert(select(1, &set, NULL, NULL, &timeout) == 0 && lap() == 30 && !FD_ISSET(0, &set) && !timeout.tv_sec);
    assert(epoll_wait(epoll_create1(0), &(struct epoll_event){0}, 1, 500) == 0 && lap() == 5);
    sem_t semaphore;
    sem_init(&semaphore, 0, 0);
    struct timespec deadline;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += 4;
    assert(sem_timedwait(&semaphore, &deadline) == -1 && errno == ETIMEDOUT && lap() == 40);
}

static void channels(void) {
    for (size_t i = 0; i < sizeof large; i++) large[i] = i % 101;
    for (int is_socket = 0; is_socket < 2; is_socket++) {
        assert((is_socket ? socketpair(AF_UNIX, SOCK_STREAM, 0, ends) : pipe(ends)) == 0);
        pthread_t writer = spawn(write_later);
        char piece[9999];
        size_t total = 0;
        for (ssize_t length; (length = read(ends[0], piece, sizeof piece)); total += length)
            assert(length > 0 && memcmp(piece, large + total, length) == 0);
        assert(total == sizeof large && pthread_join(writer, NULL) == 0 && lap() == 20);
    }
}

static void timerfd(void) {
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    uint64_t expirations;
    timerfd_settime(timer, 0, &(struct itimerspec){{2, 0}, {1, 0}}, NULL);
    assert(read(timer, &expirations, 8) == 8 && expirations == 1 && lap() == 10);
    sleep(7);
    assert(read(timer, &expirations, 8) == 8 && expirations == 3);
    sleep(2);
    timerfd_settime(timer, 0, &(struct itimerspec){{0, 0}, {5, 0}}, NULL);
    assert(poll(&(struct pollfd){timer, POLLIN}, 1, -1) == 1 && lap() == 140);
}

static void signals(void) {
    handle(SIGALRM, 0);
    struct timespec rest;
    alarm(1);
    assert(nanosleep(&(struct timespec){5, 500000000}, &rest) == -1 && rest.tv_sec == 4 && lap() == 10);
    alarm(1);
    assert(read(0, large, 1) == -1 && errno == EINTR && lap() == 10);
    handle(SIGALRM, SA_RESTART);
    alarm(1);
    assert(poll(NULL, 0, 5000) == -1 && errno == EINTR && lap() == 10);
    assert(pipe(ends) == 0);
    spawn(write_later);
    alarm(1);
    assert(read(ends[0], large, 1) == 1 && lap() == 20 && flag == 4);
    assert(raise(SIGALRM) == 0 && kill(getpid(), SIGALRM) == 0 && flag == 6);
}

static void children(void) {
    sem_t *started = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    sem_init(started, 1, 0);
    for (int round = 0; round < 2; round++) {
        int status, signal = round ? SIGKILL : SIGTERM, child = fork();
        if (child == 0) {
            spawn(disturb);
            sleep(1);
            sem_post(started);
            sleep(1000);
        }
        assert(sem_wait(started) == 0 && kill(child, signal) == 0);
        assert(waitpid(child, &status, 0) == child && WTERMSIG(status) == signal && lap() == 10);
    }
    assert(system("sleep 3; exit 7") == 7 << 8 && lap() == 30);
}

static void spinning(void) {
    for (int kind = 0; kind < 4; kind++) {
        flag = 0;
        spawn(set_flag_later);
        while (!flag) kind == 0 ? time(NULL) : kind == 1 ? sched_yield() : kind == 2 ? poll(NULL, 0, 0) : usleep(1);
        assert(lap() == 10);
    }
}

// Readings through the vDSO and through the system call are those of one strictly increasing clock.
static void clock_readings(void) {
    for (long clock = CLOCK_REALTIME; clock <= CLOCK_MONOTONIC; clock++) {
        for (long i = 0, previous = 0; i < 2000; i++) {
            struct timespec time;
            assert((i % 50 ? clock_gettime(clock, &time) : syscall(SYS_clock_gettime, clock, &time)) == 0);
            long now = time.tv_sec * 1000000000 + time.tv_nsec;
            assert(i == 0 || now == previous + 1001);
            previous = now;
        }
        sleep(1);
    }
}

static void bad_arguments(void) {
    assert(syscall(SYS_clock_gettime, CLOCK_REALTIME, 8L) == -1 && errno == EFAULT);
    assert(syscall(SYS_write, 1, 8L, 5L) == -1 && errno == EFAULT);
    assert(syscall(SYS_writev, 1, -8L, 5L) == -1 && errno == EFAULT);
    assert(nanosleep(&(struct timespec){-1, 0}, NULL) == -1 && errno == EINVAL);
    assert(read(999, large, 1) == -1 && errno == EBADF);
}

// Prints values that depend on the seed, and then a line of values that do not.
static void entropy(void) {
    long device, call;
    assert(read(open("/dev/urandom", O_RDONLY), &device, 8) == 8 && getrandom(&call, 8, 0) == 8);
    printf("%ld\n%ld\n%ld\n%d\n", device, call, *(long *)getauxval(AT_RANDOM), getpid());
    int child = fork();
    if (child == 0) _exit(0);
    printf("%d %d\n%llu\n", child, gettid(), __builtin_ia32_rdtsc());
    struct statvfs disk;
    struct sysinfo machine;
    assert(statvfs(".", &disk) == 0 && disk.f_bfree == 1 << 25 && sysinfo(&machine) == 0);
    printf("%p %p %ld %ld %lu\n", malloc(1), &device, time(NULL), clock(), machine.freeram);
}

static void note_sender(int signal, siginfo_t *information, void *unused) { flag = information->si_pid; }

static void ids(void) {
    sigaction(SIGCHLD, &(struct sigaction){.sa_sigaction = note_sender, .sa_flags = SA_SIGINFO | SA_RESTART}, NULL);
    assert(pipe(ends) == 0 && getpid() == gettid());
    int child = fork(), seen[2] = {getpid(), getppid()};
    if (child == 0) write(ends[1], seen, sizeof seen), pause();
    assert(read(ends[0], seen, sizeof seen) > 0 && seen[0] == child && seen[1] == getpid());
    sprintf(large, "/proc/%d/task/%d/comm", child, child);
    assert(open(large, O_RDONLY) >= 0 && access(large, R_OK) == 0);
    assert(setpgid(child, child) == 0 && getpgid(child) == child && kill(-child, SIGTERM) == 0);
    siginfo_t information;
    assert(waitid(P_PID, child, &information, WEXITED) == 0 && information.si_pid == child && flag == child);
}

// Returns the seconds since the last change of a file, on which all ways to read it must agree.
static long age(const char *path) {
    struct stat named, opened;
    struct statx extended;
    assert(!stat(path, &named) && !fstat(open(path, O_RDONLY), &opened) && !statx(AT_FDCWD, path, 0, STATX_ALL, &extended));
    assert(named.st_mtime == opened.st_ctime && named.st_mtime == extended.stx_mtime.tv_sec);
    return time(NULL) - named.st_mtime;
}

static void file_times(void) {
    sleep(10);
    int file = open("new", O_WRONLY | O_CREAT, 0600);
    sleep(5);
    assert(age("scenarios.c") == 15 && age("new") == 5 && age(".") == 5);
    assert(write(file, "x", 1) == 1 && age("new") == 0);
    assert(futimens(file, (struct timespec[]){{0}, {time(NULL) - 99}}) == 0 && age("new") == 99);
    lap();
    for (int i = 0; i < 1000; i++) fsync(file);
    assert(lap() >= 1);
}

static void socket_timeouts(void) {
    spawn(disturb);
    assert(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){2}, sizeof(struct timeval));
    setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){3}, sizeof(struct timeval));
    for (int i = 0; i < 2; i++) assert(recv(dup(ends[0]), large, 1, 0) == -1 && errno == EAGAIN && lap() == 20);
    assert(write(ends[0], large, sizeof large) > 0 && lap() == 30);
    assert(write(ends[0], large, sizeof large) == -1 && errno == EAGAIN && lap() == 30);
}

// With Nagle's algorithm, the second write would wait for an acknowledgment that is delayed in real time.
static void loopback(void) {
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert(!bind(listener, &address, sizeof address) && !listen(listener, 1));
    assert(!getsockname(listener, &address, &(socklen_t){sizeof address}));
    assert(!connect(ends[0] = socket(AF_INET, SOCK_STREAM, 0), &address, sizeof address));
    ends[1] = accept(listener, NULL, NULL);
    for (int i = 0; i < 100; i++)
        assert(write(ends[i % 2], "a", 1) + write(ends[i % 2], "b", 1) == read(ends[1 - i % 2], large, 2));
}

static void work_is_cheap(void) {
    for (int i = 0; i < 20000; i++) clock_gettime(CLOCK_MONOTONIC, &(struct timespec){0});
    int file = open("bulk", O_WRONLY | O_CREAT, 0600);
    for (int i = 0; i < 70000; i++) write(file, "x", 1);
    assert(lap() <= 1);
}

static pthread_mutex_t *mutex;
static void *increment(void *unused) {
    if (mutex) pthread_mutex_lock(mutex);
    int old = flag;
    getuid();
    flag = old + 1;
    if (mutex) pthread_mutex_unlock(mutex);
    return NULL;
}

static void unlocked_counter(void) {
    pthread_t threads[4];
    for (int i = 0; i < 4; i++) threads[i] = spawn(increment);
    for (int i = 0; i < 4; i++) pthread_join(threads[i], NULL);
    printf("%d", flag);
}

static void locked_counter(void) { mutex = &(pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER, unlocked_counter(); }

static void spin_on_memory(void) {
    spawn(set_flag_later);
    unsigned long start = __builtin_ia32_rdtsc();
    for (int i = 0; i < 100000000; i++) {}
    assert(__builtin_ia32_rdtsc() - start == 1001);
    handle(SIGURG, 0);
    raise(SIGURG);
    while (!flag) {}
    assert(lap() == 0);
    for (flag = 0; !flag;) {}
    assert(lap() == 10);
    printf("%llu", __builtin_ia32_rdtsc());
}

static void untraced_child(void) { syscall(SYS_clone, CLONE_UNTRACED | SIGCHLD, 0, 0, 0, 0); }
static void blocks_for_real(void) { mkfifo("f", 0600), syscall(SYS_openat2, AT_FDCWD, "f", (long[3]){0}, 24L); }
static void uncontrolled(void) { syscall(SYS_inotify_init1, 0), syscall(SYS_inotify_init1, 0); }

static void main_thread_exits(void) { spawn(set_flag_later); pthread_exit(NULL); }
static void thread_executes(void) { spawn(exec_later); pause(); abort(); }

int main(int argc, char **argv) {
#define SCENARIO(name) if (strcmp(argv[1], #name) == 0) return lap(), name(), 0
    SCENARIO(timeouts);
    SCENARIO(channels);
    SCENARIO(timerfd);
    SCENARIO(blocks_for_real);
    SCENARIO(signals);
    SCENARIO(children);
    SCENARIO(spinning);
    SCENARIO(bad_arguments);
    SCENARIO(clock_readings);
    SCENARIO(entropy);
    SCENARIO(main_thread_exits);
    SCENARIO(thread_executes);
    SCENARIO(ids);
    SCENARIO(untraced_child);
    SCENARIO(loopback);
    SCENARIO(file_times);
    SCENARIO(socket_timeouts);
    SCENARIO(work_is_cheap);
    SCENARIO(unlocked_counter);
    SCENARIO(locked_counter);
    SCENARIO(spin_on_memory);
    SCENARIO(uncontrolled);
    return 2;
}
