// Calls that block until they are complete.
#include "tools.h"
#include <sys/un.h>

CASE(a_read_waits_for_all_bytes) {
    pair(SOCK_STREAM);
    CHILD(for (int part = 0; part < 7; part++) write(ends[1], "abcdefghij" + part, 3), nap(1));
    close(ends[1]);
    struct iovec parts[] = {{small + 5, 2}, {small + 7, 4}};
    SHOW(recv(ends[0], small, 5, MSG_WAITALL));
    SHOW(recvmsg(ends[0], &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_WAITALL));
    setsockopt(ends[0], SOL_SOCKET, SO_RCVLOWAT, &(int){3}, 4), SHOW(read(ends[0], small + 11, 99));
    SHOW(recv(ends[0], small + 15, 99, MSG_WAITALL)), note("%s", small);
}

CASE(a_wait_for_all_bytes_has_its_exceptions) {
    pair(SOCK_DGRAM), write(ends[1], "ab", 2), SHOW(recv(ends[0], small, 9, MSG_WAITALL));
    pair(SOCK_STREAM), write(ends[1], "ab", 2), SHOW(recv(ends[0], small, 9, MSG_WAITALL | MSG_DONTWAIT));
    handle(SIGUSR1, SA_RESTART), signal_after(1, SIGUSR1);
    write(ends[1], "ab", 2), SHOW(recv(ends[0], small, 9, MSG_WAITALL)), SHOW(lap());
    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, (struct timeval[]){ticks_timeval(2)}, 16);
    write(ends[1], "ab", 2), SHOW(recv(ends[0], small, 9, MSG_WAITALL)), SHOW(lap());
    SHOW(recv(ends[0], small, 9, MSG_WAITALL)), SHOW(lap());
}

CASE(a_descriptor_arrives_with_the_last_part) {
    pair(SOCK_STREAM), write(ends[1], "ab", 2);
    CHILD(nap(1); send_descriptor(ends[1], eventfd(5, 0)));
    SHOW(take(receive_control(ends[0], 3, MSG_WAITALL)));
}

CASE(large_writes_are_complete) {
    struct iovec parts[] = {{pattern(), 300001}, {large, 0}, {large + 7, 500000}};
    pipe(ends), SHOW_TRANSFER(write(ends[1], large, sizeof large));
    pipe(ends), SHOW_TRANSFER(writev(ends[1], parts, 3));
    pair(SOCK_STREAM), SHOW_TRANSFER(writev(ends[1], parts, 3));
    pair(SOCK_STREAM), SHOW_TRANSFER(sendmsg(ends[1], &(struct msghdr){.msg_iov = parts, .msg_iovlen = 3}, 0));
}

CASE(only_a_handled_signal_cuts_a_write_short) {
    signal_after(1, SIGCHLD), pipe(ends), SHOW_TRANSFER(write(ends[1], large, sizeof large));
    handle(SIGUSR1, SA_RESTART);
    signal_after(1, SIGUSR1), pipe(ends), SHOW_TRANSFER(write(ends[1], large, sizeof large));
}

CASE(a_write_returns_its_part_when_the_reader_leaves) {
    handle(SIGPIPE, 0);
    for (int round = 0; round < 2; round++) {
        round ? pipe(ends) : socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        CHILD(nap(1)), close(ends[0]);
        SHOW(write(ends[1], large, sizeof large) > 0), SHOW(handled), SHOW(write(ends[1], large, 1)), SHOW(handled);
    }
}

CASE(batches_of_messages_are_complete) {
    struct iovec part = {large, 60000};
    struct mmsghdr messages[12];
    for (int index = 0; index < 12; index++) messages[index] = (struct mmsghdr){{.msg_iov = &part, .msg_iovlen = 1}};
    pair(SOCK_DGRAM);
    pid_t sender = CHILD(_exit(sendmmsg(ends[1], messages, 12, 0)));
    nap(1), SHOW(recvmmsg(ends[0], messages, 11, 0, 0)), SHOW(messages[10].msg_len), SHOW(join(sender));
    SHOW(recvmmsg(ends[0], messages, 9, MSG_WAITFORONE, 0)), SHOW(ready(ends[0], POLLIN, 0));
}

CASE(connect_waits_for_room_in_the_backlog) {
    struct sockaddr_un address = {AF_UNIX, "socket"};
    int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    bind(listener, (void *)&address, sizeof address), listen(listener, 0);
    CHILD(nap(2); accept(listener, 0, 0); pause());
    for (int round = 0; round < 3; round++) {
        int client = socket(AF_UNIX, SOCK_STREAM, 0);
        setsockopt(client, SOL_SOCKET, SO_SNDTIMEO, (struct timeval[]){ticks_timeval(3)}, 16);
        SHOW(connect(client, (void *)&address, sizeof address)), SHOW(lap());
    }
}

CASE(the_ends_of_a_named_pipe_wait_for_each_other) {
    mkfifo("fifo", 0600), SHOW(open("fifo", O_WRONLY | O_NONBLOCK));
    CHILD(nap(1); write(creat("fifo", 0600), "abc", 3));
    int end = SHOW(open("fifo", O_RDONLY));
    SHOW(lap()), SHOW(fcntl(end, F_GETFL)), SHOW(drain(end)), close(end);
    CHILD(nap(1); close(open("fifo", O_WRONLY | O_NONBLOCK)));
    SHOW(drain(end = open("fifo", O_RDONLY))), close(end), SHOW(lap());
    handle(SIGUSR1, 0), signal_after(1, SIGUSR1), SHOW(open("fifo", O_RDONLY)), SHOW(open("fifo", O_WRONLY | O_NONBLOCK));
    CHILD(nap(1); open("fifo", O_RDONLY); pause());
    SHOW(open("fifo", O_WRONLY)), SHOW(lap());
    shell("mkfifo other; echo hello > $PWD/other & cat $PWD/other");
}

CASE(an_eventfd_blocks_when_it_is_empty_or_full) {
    int counter = eventfd(0, EFD_SEMAPHORE);
    CHILD(nap(1); eventfd_write(counter, -2); nap(1); take(counter); pause());
    SHOW(take(counter)), SHOW(lap()), SHOW(eventfd_write(counter, 2)), SHOW(lap());
}

CASE(a_peek_at_a_unix_socket_waits_only_for_its_first_byte) {
    pair(SOCK_STREAM);
    CHILD(nap(1); write(ends[1], "ab", 2); nap(2); write(ends[1], "cd", 2));
    SHOW(recv(ends[0], small, 4, MSG_PEEK | MSG_WAITALL)), SHOW(lap());
}

static void read_once(void) { SHOW(read(ends[0], small, 9)); }
static void write_all(void) { SHOW(write(ends[1], calloc(1, 1 << 20), 1 << 20)); }
static void await_event(void) { SHOW(epoll_wait(ends[0], (void *)small, 1, -1)); }

CASE(a_read_outlives_its_descriptor) {
    signal(SIGPIPE, SIG_IGN);
    for (int round = 0; round < 6; round++) {
        round % 2 ? pipe(ends) : socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        int first = ends[0];
        ends[0] = dup(first), close(first); // it is now the highest
        pthread_t readers[] = {spawn(read_once), spawn(read_once)};
        nap(1), SHOW(round < 2 ? close(ends[0]) : round < 4 ? dup2(ends[1], ends[0]) : syscall(SYS_close_range, ends[0], ~0U, 0));
        SHOW(eventfd(1, 0)), SHOW(eventfd(1, 0)), CHILD(pause()), nap(1);
        write(ends[1], large, 18), pthread_join(readers[0], 0), pthread_join(readers[1], 0);
        SHOW(write(ends[1], "a", 1));
    }
}

CASE(a_write_and_an_epoll_wait_outlive_their_descriptors) {
    pipe(ends);
    pthread_t thread = spawn(write_all);
    nap(1), close(ends[1]);
    long sum = drain(ends[0]);
    pthread_join(thread, 0), SHOW(sum);
    epoll_ctl(ends[0] = epoll_create1(0), EPOLL_CTL_ADD, start_timer(2, 0, 0), &(struct epoll_event){EPOLLIN});
    lap(), thread = spawn(await_event), nap(1), close(ends[0]), pthread_join(thread, 0), SHOW(lap());
}

CASE(a_restarted_read_finds_its_descriptor_closed) {
    pair(SOCK_STREAM), handle(SIGUSR1, SA_RESTART);
    pthread_t reader = spawn(read_once);
    nap(1), close(ends[0]), SHOW(ready(ends[1], POLLIN, 1));
    pthread_kill(reader, SIGUSR1), pthread_join(reader, 0), SHOW(ready(ends[1], POLLIN, 0));
}
