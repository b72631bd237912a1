// Timerfds, POSIX timers, interval timers, alarms and sleeps.
#include "tools.h"

static struct itimerspec setting;

static timer_t posix_timer(struct sigevent event, long first, long period) {
    timer_t timer;
    SHOW(timer_create(CLOCK_MONOTONIC, &event, &timer)), SHOW(timer_settime(timer, 0, SETTING(first, period), 0));
    return timer;
}

CASE(a_timerfd_counts_until_it_is_read_or_set) {
    int timer = start_timer(2, 2, 0);
    nap(5), SHOW(read(timer, small, 7)), SHOW(take(timer)), SHOW(take(timer)), SHOW(lap());
    nap(3), SHOW(timerfd_settime(timer, 0, SETTING(0, 0), &setting));
    SHOW(in_ticks(setting.it_value)), SHOW(in_ticks(setting.it_interval)), SHOW(ready(timer, POLLIN, 2));
}

CASE(an_absolute_timerfd_gives_one_edge_for_each_setting) {
    for (int clock = CLOCK_REALTIME; clock <= CLOCK_MONOTONIC; clock++) {
        int timer = timerfd_create(clock, 0), poller = epoll_create1(0);
        struct epoll_event event = {EPOLLIN | EPOLLET};
        epoll_ctl(poller, EPOLL_CTL_ADD, timer, &event);
        for (int past = 0; past < 2; past++) {
            timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){{0}, past ? (struct timespec){0, 1} : *after(clock, 2)}, 0);
            SHOW(epoll_wait(poller, &event, 1, -1)), SHOW(lap()), SHOW(epoll_wait(poller, &event, 1, 0));
        }
    }
}

CASE(bad_times_and_clocks_are_refused) {
    struct timespec excessive = {0, 1000000000};
    SHOW(timerfd_create(99, 0)), SHOW(timerfd_create(CLOCK_MONOTONIC, 1)), SHOW(clock_gettime(99, &setting.it_value));
    SHOW(timerfd_settime(start_timer(0, 0, 0), 8, &setting, 0)), SHOW(nanosleep(&excessive, 0)), SHOW(ppoll(0, 0, &excessive, 0));
    SHOW(clock_nanosleep(99, 0, TIMEOUT(1), 0)), SHOW(syscall(SYS_timer_delete, 77)), SHOW(getitimer(9, (void *)small));
    SHOW(setitimer(ITIMER_REAL, &(struct itimerval){{0}, {0, 1000000}}, 0));
    SHOW(timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_signo = 99}, &(timer_t){0}));
}

CASE(a_posix_timer_sends_its_signal_and_value) {
    for (int round = 0; round < 2; round++) {
        int signal = round ? SIGRTMIN : SIGUSR1;
        handle(signal, 0);
        timer_t timer = posix_timer((struct sigevent){{42}, signal}, 1, 2);
        SHOW(pause()), SHOW(nanosleep(TIMEOUT(9), 0)), SHOW(lap());
        SHOW(last.si_signo), SHOW(last.si_code), SHOW(last.si_value.sival_int);
        SHOW(timer_delete(timer)), nap(3), SHOW(handled), lap();
    }
}

CASE(a_blocked_posix_timer_counts_overruns) {
    struct signalfd_siginfo records[2];
    sigset_t *set = block(SIGRTMIN);
    timer_t timer = posix_timer((struct sigevent){{7}, SIGRTMIN}, 2, 2);
    nap(7), SHOW(sigwaitinfo(set, &last)), SHOW(last.si_overrun), SHOW(timer_getoverrun(timer));
    nap(4), SHOW(read(signalfd(-1, set, 0), records, sizeof records)), SHOW(records->ssi_overrun), SHOW(records->ssi_int);
}

static void add(union sigval value) { __atomic_fetch_add(&handled, value.sival_int, __ATOMIC_SEQ_CST); }

CASE(posix_timers_start_threads_or_stay_silent) {
    for (int value = 1; value <= 10; value += 9)
        posix_timer((struct sigevent){{value}, .sigev_notify = SIGEV_THREAD, .sigev_notify_function = add}, 2, 2);
    timer_t silent = posix_timer((struct sigevent){.sigev_notify = SIGEV_NONE}, 1, 7);
    nap(5), timer_gettime(silent, &setting), SHOW(handled), SHOW(in_ticks(setting.it_value));
}

CASE(exec_keeps_an_alarm_and_deletes_a_posix_timer) {
    SHOW(join(CHILD(
        posix_timer((struct sigevent){{0}, SIGUSR1}, 2, 0);
        setitimer(ITIMER_REAL, &(struct itimerval){{0}, ticks_timeval(3)}, 0);
        execlp("sleep", "sleep", "100", NULL))));
    SHOW(lap());
}

CASE(an_alarm_is_the_interval_timer_of_one_process) {
    setitimer(ITIMER_REAL, &(struct itimerval){{0}, {50, 400000}}, 0);
    join(CHILD(SHOW(alarm(0))));
    SHOW(alarm(9)), SHOW(alarm(0)), SHOW(alarm(0));
    handle(SIGALRM, 0), setitimer(ITIMER_REAL, &(struct itimerval){ticks_timeval(2), ticks_timeval(2)}, 0);
    nap(5), SHOW(handled);
}

CASE(a_timer_of_cpu_time_runs_only_during_work) {
    handle(SIGPROF, 0), SHOW(setitimer(ITIMER_PROF, &(struct itimerval){{0}, {0, 20000}}, 0));
    nap(3), SHOW(handled);
    while (!handled) lap();
}

CASE(timeout_takes_fractions_of_seconds) { shell("timeout 0.2 sleep 0.9"); }
