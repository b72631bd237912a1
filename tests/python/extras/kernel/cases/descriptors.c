// Descriptors and their duplicates, bad arguments, and seeded sequences of calls.
#include "tools.h"

CASE(closing_a_bad_descriptor_stops_no_timer) {
    int timer = start_timer(1, 0, 0);
    SHOW(close(-1)), SHOW(dup2(timer, -1)), SHOW(dup2(99, timer)), SHOW(dup2(timer, timer)), SHOW(dup3(timer, timer, 0));
    syscall(SYS_close_range, 3, ~0U, 4); // CLOSE_RANGE_CLOEXEC
    SHOW(ready(timer, POLLIN | POLLOUT, 50)), SHOW(lap());
}

CASE(a_timer_follows_its_duplicates) {
    int timer = start_timer(1, 0, 0), copies[] = {dup(timer), dup2(timer, 20), fcntl(timer, F_DUPFD, 30)};
    close(timer);
    int successor = SHOW(eventfd(0, EFD_NONBLOCK));
    for (int index = 0; index < 3; index++) {
        SHOW(take(copies[index])), SHOW(lap());
        SHOW(timerfd_settime(copies[index], 0, SETTING(1, 0), 0)), close(copies[index]);
    }
    SHOW(take(successor)), SHOW(timerfd_settime(successor, 0, SETTING(1, 0), 0));
}

CASE(a_timer_outlives_the_process_that_sent_it) {
    pair(SOCK_STREAM);
    join(CHILD(send_descriptor(ends[1], start_timer(2, 2, 0))));
    nap(3);
    int timer = receive_control(ends[0], 1, 0);
    SHOW(take(timer)), SHOW(take(timer)), SHOW(lap());
}

CASE(a_timer_survives_fork_and_exec) {
    int kept = start_timer(1, 0, 0), closed = start_timer(1, 0, TFD_CLOEXEC);
    join(CHILD(SHOW(take(kept)); timerfd_settime(kept, 0, SETTING(2, 0), 0)));
    shell("head -c8 <&3 | od -An -tu8; test -e /dev/fd/4");
    SHOW(ready(kept, POLLIN, 0)), SHOW(take(closed));
}

CASE(every_way_to_close_ends_a_pipe) {
    for (int way = 0; way < 4; way++) {
        pipe2(ends, O_CLOEXEC);
        CHILD(
            nap(1);
            way == 0 ? close(ends[1]) : way == 1 ? dup2(0, ends[1]) : way == 2 ? syscall(SYS_close_range, 3, ~0U, 0)
                : execlp("sleep", "sleep", "100", NULL);
            pause());
        close(ends[1]);
        SHOW(ready(ends[0], POLLIN, 50)), SHOW(lap());
    }
}

CASE(bad_descriptors_give_their_errors) {
    long calls[] = {SYS_read, SYS_write, SYS_readv, SYS_writev, SYS_pread64, SYS_pwrite64, SYS_fsync, SYS_fdatasync,
        SYS_fstat, SYS_fstatfs, SYS_timerfd_gettime, SYS_recvfrom, SYS_sendto, SYS_sendmsg, SYS_recvmsg, SYS_accept,
        SYS_listen, SYS_shutdown, SYS_getsockname, SYS_getdents64, SYS_recvmmsg, SYS_sendmmsg};
    pipe2(ends, O_NONBLOCK);
    int descriptors[] = {-1, 99, ends[0], open(".", O_RDONLY)};
    for (int call = 0; call < sizeof calls / sizeof *calls; call++)
        for (int index = 0; index < 4; index++) {
            sprintf(small, "call %ld on %d", calls[call], descriptors[index]);
            shown(small, syscall(calls[call], descriptors[index], memset(large, 0, 256), 0L, 0L, 0L, 0L));
        }
}

CASE(bad_pointers_give_their_errors) {
    int timer = start_timer(0, 0, 0), random = open("/dev/urandom", O_RDONLY);
    pair(SOCK_STREAM), write(ends[1], "abc", 3);
    for (long bad = 0; bad <= 8; bad += 8) {
        SHOW(syscall(SYS_clock_gettime, CLOCK_MONOTONIC, bad)), SHOW(syscall(SYS_nanosleep, bad, 0L));
        SHOW(syscall(SYS_timerfd_settime, timer, 0, bad, 0L)), SHOW(syscall(SYS_timerfd_gettime, timer, bad));
        SHOW(syscall(SYS_getitimer, ITIMER_REAL, bad)), SHOW(syscall(SYS_timer_create, CLOCK_MONOTONIC, 0L, bad));
        SHOW(syscall(SYS_getrandom, bad, 8L, 0)), SHOW(syscall(SYS_read, random, bad, 8L));
        SHOW(syscall(SYS_writev, ends[0], bad, 2L)), SHOW(syscall(SYS_write, ends[0], bad, 2L));
        SHOW(syscall(SYS_recvmsg, ends[0], bad, MSG_WAITALL)), SHOW(syscall(SYS_read, ends[0], bad, 2L));
        SHOW(syscall(SYS_poll, bad, 1L, 1)), SHOW(syscall(SYS_open, bad, O_RDONLY)), SHOW(syscall(SYS_fstat, 0, bad));
        SHOW(syscall(SYS_futex, bad, 0, 0, 0L)), SHOW(syscall(SYS_fcntl, random, F_GETLK, bad));
    }
}

// Makes one call on the descriptors from 6 on. No result depends on real time: a timer expires at once or in hours.
static void random_call(int poller) {
    int one = random() % 9 + 5, other = random() % 8 + 6, choice = random() % 3, made[2];
    struct itimerspec setting = {{random() % 2 * 9000}, {choice == 1 ? 5500 : 0, choice == 2 ? 1000 : 0}};
    one = one == 5 ? -1 : one;
    note("%d %d %d", one, other, choice);
    switch (random() % 20) {
    case 0 ... 2: SHOW(timerfd_create(choice % 2, TFD_NONBLOCK | (choice ? TFD_CLOEXEC : 0))); break;
    case 3: SHOW(choice ? eventfd(choice - 1, EFD_NONBLOCK) : pipe2(made, O_NONBLOCK)); break;
    case 4: SHOW(choice ? dup(one) : fcntl(one, F_DUPFD_CLOEXEC, other)); break;
    case 5: SHOW(choice ? dup2(one, other) : dup3(one, other, O_CLOEXEC)); break;
    case 6 ... 7: SHOW(close(one)); break;
    case 8: SHOW(syscall(SYS_close_range, other, other + 1, choice ? 0 : 4)); break;
    case 9 ... 11: if (!SHOW(timerfd_settime(one, 0, &setting, 0)) && choice == 2) SHOW(ready(one, POLLIN, 50)); break;
    case 12: if (!SHOW(timerfd_gettime(one, &setting))) SHOW((setting.it_value.tv_sec + 250) / 1000), SHOW(setting.it_interval.tv_sec); break;
    case 13: SHOW(take(one)); break;
    case 14: SHOW(write(one, &(long){3}, 8)); break;
    case 15: SHOW(ready(one, POLLIN | POLLOUT, 0)), SHOW(fcntl(one, F_GETFD)); break;
    case 16: if (SHOW(send_descriptor(ends[1], one)) > 0) close(one), SHOW(receive_control(ends[0], 1, 0)); break;
    case 17: SHOW(epoll_ctl(poller, choice ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, one, &(struct epoll_event){EPOLLIN})); break;
    case 18: SHOW(epoll_wait(poller, (void *)large, 99, 0)); break;
    default: if (!choice) SHOW(join(CHILD(srandom(random()); for (int step = 0; step < 5; step++) random_call(poller))));
    }
}

static void random_sequences(int first_seed, int count) {
    signal(SIGPIPE, SIG_IGN), pair(SOCK_STREAM);
    for (int seed = first_seed; seed < first_seed + count; seed++)
        SHOW(join(CHILD(srandom(SHOW(seed)); for (int poller = epoll_create1(0), step = 0; step < 200; step++) random_call(poller))));
}

CASE(random_sequences_of_calls) { random_sequences(1, 10); }
CASE(slow_random_sequences_of_calls) { random_sequences(100, 70); }
