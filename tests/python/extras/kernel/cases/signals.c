// Signals, and waits for children.
#include "tools.h"
#include <semaphore.h>

static void interrupt_each_call(int signal, int flags) {
    sem_t *semaphore = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t self = getpid();
    handle(signal, flags);
    for (int call = 0; call < 6; call++) {
        pipe(ends), sem_init(semaphore, 1, 0), lap();
        pid_t child = CHILD(nap(1); kill(self, signal); nap(1); write(ends[1], "x", 1); sem_post(semaphore));
        if (call == 0) SHOW(read(ends[0], small, 1));
        if (call == 1) SHOW(sem_wait(semaphore));
        if (call == 2) SHOW(waitid(P_PID, child, &(siginfo_t){}, WEXITED));
        if (call == 3) SHOW(ready(ends[0], POLLIN, 9));
        if (call == 4) SHOW(nanosleep(TIMEOUT(9), 0));
        if (call == 5) SHOW(take(start_timer(2, 0, 0)));
        SHOW(lap()), SHOW(handled), SHOW(last.si_pid == child), join(child);
    }
}

CASE(a_handler_ends_calls) { interrupt_each_call(SIGUSR1, 0); }
CASE(some_calls_restart) { interrupt_each_call(SIGUSR1, SA_RESTART); }
CASE(a_real_time_handler_ends_calls) { interrupt_each_call(SIGRTMIN + 1, 0); }
CASE(some_calls_restart_after_a_real_time_signal) { interrupt_each_call(SIGRTMAX, SA_RESTART); }

static long mask(void) {
    long set;
    return syscall(SYS_rt_sigprocmask, SIG_BLOCK, 0L, &set, 8L), set;
}

static void describe(int signal, siginfo_t *information, void *context) {
    note("signal %d, value %d, mask %lx", signal, information->si_value.sival_int, mask());
}

CASE(real_time_signals_queue_in_order) {
    sigset_t none = {0};
    for (int signal = SIGRTMIN; signal < SIGRTMIN + 2; signal++)
        sigaction(signal, &(struct sigaction){.sa_sigaction = describe, .sa_flags = SA_SIGINFO}, 0), block(signal);
    for (int value = 0; value < 6; value++) sigqueue(getpid(), SIGRTMIN + value % 2, (union sigval){value});
    sigprocmask(SIG_SETMASK, &none, 0), SHOW(mask());
    block(SIGRTMIN), signal_after(1, SIGRTMIN), SHOW(sigsuspend(&none)), SHOW(mask());
    signal(SIGRTMAX, SIG_IGN), SHOW(raise(SIGRTMAX));
}

static void read_for_ever(void) { read(ends[0], small, 1); }
static void sleep_long(void) { nap(400); }

CASE(blocked_threads_are_cancelled) {
    pipe(ends);
    pthread_t threads[] = {spawn(read_for_ever), spawn(sleep_long)};
    nap(1), SHOW(setgid(getgid())); // the C library signals every thread
    for (int index = 0; index < 2; index++) SHOW(pthread_cancel(threads[index])), SHOW(pthread_join(threads[index], 0));
    SHOW(lap());
}

CASE(waits_for_signals_name_the_sender) {
    struct signalfd_siginfo record;
    sigset_t *set = block(SIGCHLD);
    pid_t first = CHILD(nap(2)), second = CHILD(nap(3); _exit(5));
    SHOW(sigtimedwait(set, &last, TIMEOUT(1))), SHOW(sigwaitinfo(set, &last)), SHOW(last.si_pid == first);
    SHOW(read(signalfd(-1, set, 0), &record, sizeof record)), SHOW(record.ssi_pid == second), SHOW(record.ssi_status);
}

CASE(a_pidfd_signals_and_awaits_its_process) {
    pid_t child = CHILD(nap(99));
    int process = syscall(SYS_pidfd_open, child, 0);
    SHOW(ready(process, POLLIN, 1)), SHOW(syscall(SYS_pidfd_send_signal, process, SIGTERM, 0L, 0));
    SHOW(ready(process, POLLIN, 50)), SHOW(waitid(3, process, &last, WEXITED)), SHOW(last.si_pid == child), SHOW(lap());
}

CASE(a_parent_waits_for_stops_and_exits) {
    int status;
    pid_t child = CHILD(nap(1); raise(SIGSTOP); nap(2); _exit(3));
    SHOW(waitpid(-1, &status, WNOHANG | WUNTRACED)), SHOW(waitid(P_ALL, 0, &last, WSTOPPED | WNOWAIT)), SHOW(last.si_code);
    SHOW(waitpid(child, &status, WUNTRACED) == child), SHOW(status), SHOW(waitpid(child, &status, WNOHANG | WUNTRACED));
    kill(child, SIGCONT), SHOW(waitpid(0, &status, WCONTINUED) == child), SHOW(status);
    SHOW(waitid(P_PID, child, &last, WEXITED | WNOWAIT)), SHOW(kill(child, 0)), SHOW(join(child)), SHOW(kill(child, 0));
    signal(SIGCHLD, SIG_IGN), lap(), CHILD(nap(1)), SHOW(wait(0)), SHOW(lap());
}

CASE(a_stop_signals_the_parent_unless_it_declines) {
    for (int round = 0; round < 4; round++) {
        handle(SIGCHLD, round % 2 * SA_NOCLDSTOP), handled = 0, last = (siginfo_t){}, lap();
        pid_t child = CHILD(nap(1); raise(SIGSTOP); nap(400));
        SHOW(round < 2 ? nanosleep(TIMEOUT(2), 0) : ready(-1, 0, 2)), SHOW(lap());
        SHOW(last.si_code), SHOW(last.si_status), SHOW(last.si_pid == child), SHOW(!handled || last.si_uid == getuid());
        kill(child, SIGCONT), nap(1), SHOW(handled), SHOW(last.si_code), SHOW(last.si_status);
    }
}

CASE(waits_for_signals_report_a_stop) {
    struct signalfd_siginfo record;
    sigset_t *set = block(SIGCHLD), none = {0};
    pid_t child = CHILD(nap(3); raise(SIGSTOP));
    kill(child, SIGSTOP), SHOW(sigwaitinfo(set, &last)), SHOW(last.si_code), SHOW(last.si_pid == child);
    kill(child, SIGCONT), read(signalfd(-1, set, 0), &record, sizeof record);
    SHOW(record.ssi_code), SHOW(record.ssi_status), SHOW(record.ssi_pid == child);
    handle(SIGCHLD, 0), SHOW(sigsuspend(&none)), SHOW(last.si_code);
}

CASE(a_terminal_signal_stops_a_job_unless_it_is_caught_or_orphaned) {
    sigset_t none = {0};
    for (int round = 0, status; round < 4; round++) {
        pid_t child = CHILD(
            round == 3 ? setsid() : setpgid(0, 0);
            if (round == 1) block(SIGTSTP);
            if (round == 2) handle(SIGTSTP, 0);
            int result = round == 3 ? (nap(2), 0) : nanosleep(TIMEOUT(2), 0);
            sigprocmask(SIG_SETMASK, &none, 0), _exit(-result));
        nap(1), kill(child, SIGTSTP), waitpid(child, &status, WUNTRACED), SHOW(status), SHOW(lap());
        if (WIFSTOPPED(status)) kill(child, SIGCONT), SHOW(join(child)), SHOW(lap());
    }
}

CASE(a_real_time_signal_kills) {
    sigset_t none = {0};
    SHOW(join(CHILD(raise(SIGRTMIN))));
    pid_t children[] = {CHILD(spawn(sleep_long); pause()), CHILD(spawn(sleep_long); block(SIGRTMAX); pause()),
        CHILD(block(SIGRTMAX); sigsuspend(&none))};
    nap(1);
    for (int index = 0; index < 3; index++) kill(children[index], SIGRTMAX), SHOW(join(children[index]));
}

CASE(a_signal_of_input_ends_waits) {
    sem_t semaphore;
    sem_init(&semaphore, 0, 0), handle(SIGIO, 0), handle(SIGRTMIN, 0);
    for (int round = 0; round < 3; round++) {
        round ? pipe(ends) : socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        round ? fcntl(ends[0], F_SETOWN, getpid()) : ioctl(ends[0], FIOSETOWN, &(int){getpid()});
        fcntl(ends[0], F_SETFL, O_ASYNC), fcntl(ends[0], F_SETSIG, round == 2 ? SIGRTMIN : 0);
        CHILD(nap(1); write(ends[1], "a", 1); nap(400));
        SHOW(round == 1 ? sem_wait(&semaphore) : nanosleep(TIMEOUT(9), 0)), SHOW(lap()), SHOW(last.si_signo), SHOW(last.si_fd);
    }
}
