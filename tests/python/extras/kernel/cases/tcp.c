// TCP on loopback. Each case connects only to a port that it holds.
#include "case.h"
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#define ALL (POLLIN | POLLOUT | POLLRDHUP)

static struct sockaddr_in address;
static int listener, client, server;
static char data[1 << 20];

static int set(int link, int level, int name, int value) { return setsockopt(link, level, name, &value, sizeof value); }

static int get(int link, int level, int name) {
    int value = 0;
    return getsockopt(link, level, name, &value, &(socklen_t){sizeof value}) ?: value;
}

static int queued(int link, int request) {
    int value = -2;
    return ioctl(link, request, &value) ?: value;
}

static struct tcp_info info(int link) {
    struct tcp_info value = {};
    getsockopt(link, IPPROTO_TCP, TCP_INFO, &value, &(socklen_t){sizeof value});
    return value;
}

static void time_out(int link, int name, long count) {
    struct timeval time = ticks_timeval(count);
    setsockopt(link, SOL_SOCKET, name, &time, sizeof time);
}

static int fresh(int flags) { return socket(AF_INET, SOCK_STREAM | flags, 0); }
static int dial(int link) { return connect(link, (void *)&address, sizeof address); }

// Binds a new listener to the case's port, which the first call chooses.
static int bind_with(int option) {
    signal(SIGPIPE, SIG_IGN);
    address.sin_family = AF_INET, address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    listener = fresh(0);
    if (option) set(listener, SOL_SOCKET, option, 1);
    return bind(listener, (void *)&address, sizeof address)
               ?: getsockname(listener, (void *)&address, &(socklen_t){sizeof address});
}

static void pair(void) {
    if (!listener && bind_with(0)) abort();
    if (listen(listener, 8) || dial(client = fresh(0)) || (server = accept(listener, 0, 0)) < 0) abort();
    set(client, IPPROTO_TCP, TCP_NODELAY, 1), set(server, IPPROTO_TCP, TCP_NODELAY, 1);
}

static void reset(int link) {
    setsockopt(link, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(link);
}

static void fill(int link) {
    while (send(link, data, sizeof data, MSG_DONTWAIT) > 0) {}
}

static int watch(int link, int events) {
    int epoll = epoll_create1(0);
    epoll_ctl(epoll, EPOLL_CTL_ADD, link, &(struct epoll_event){events, {.u64 = 0xabcdef0123456789}});
    return epoll;
}

static int next_events(int epoll) {
    struct epoll_event event = {};
    epoll_wait(epoll, &event, 1, 0);
    return event.events;
}

CASE(time_wait_holds_a_port_unless_both_sockets_reuse_it) {
    int options[] = {0, SO_REUSEADDR, SO_REUSEPORT};
    for (int old = 0; old < 3; old++)
        for (int new = 0; new < 3; new++) {
            address.sin_port = 0, bind_with(options[old]), pair();
            close(listener), close(server), close(client);
            note("%d then %d: %d", old, new, bind_with(options[new]) ?: listen(listener, 1));
        }
}

CASE(a_port_is_free_after_a_passive_close_or_a_reset) {
    pair(), close(listener);
    SHOW(bind_with(0));
    close(client), close(server);
    if (SHOW(bind_with(0))) return;
    pair(), close(listener), reset(server);
    SHOW(bind_with(0));
}

CASE(a_low_water_mark_delays_polls_and_reads) {
    bind_with(0), set(listener, SOL_SOCKET, SO_RCVLOWAT, 4), pair();
    write(client, "ab", 2);
    SHOW(ready(server, POLLIN, 0));
    set(server, SOL_SOCKET, SO_RCVLOWAT, 0);
    SHOW(get(server, SOL_SOCKET, SO_RCVLOWAT)), SHOW(ready(server, POLLIN, 0));
    set(server, SOL_SOCKET, SO_RCVLOWAT, 4);
    SHOW(ready(server, POLLIN, 0)), SHOW(recv(server, data, 9, MSG_DONTWAIT));
    CHILD(nap(1), write(client, "ab", 2), nap(1), write(client, "cdefg", 5));
    SHOW(read(server, data, 5)), SHOW(lap()), SHOW(ready(server, POLLIN, 0));
    shutdown(client, SHUT_WR);
    SHOW(ready(server, POLLIN, 0)), SHOW(read(server, data, 5));
    SHOW(set(server, SOL_SOCKET, SO_SNDLOWAT, 4));
}

CASE(a_deferred_accept_waits_for_data) {
    bind_with(0), listen(listener, 8);
    for (int seconds = 0; seconds < 999; seconds = 3 * seconds + 1)
        set(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, seconds), SHOW(get(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT));
    int silent = fresh(0);
    SHOW(dial(silent)), SHOW(dial(client = fresh(0))), SHOW(ready(listener, POLLIN, 1));
    write(client, "ab", 2);
    SHOW(read(accept(listener, 0, 0), data, 9)), SHOW(ready(listener, POLLIN, 0));
    close(silent);
    SHOW(ready(listener, POLLIN, 1));
}

CASE(tcp_info_follows_the_state) {
    pair();
    SHOW(info(fresh(0)).tcpi_state), SHOW(info(listener).tcpi_state), SHOW(info(server).tcpi_state);
    shutdown(client, SHUT_WR);
    SHOW(info(server).tcpi_state);
    write(server, "a", 1); // it carries the acknowledgment
    SHOW(info(client).tcpi_state);
    shutdown(server, SHUT_WR);
    SHOW(info(client).tcpi_state), SHOW(info(server).tcpi_state);
}

CASE(queues_count_unread_and_unacknowledged_bytes) {
    pair();
    SHOW(queued(listener, SIOCOUTQ)), SHOW(queued(listener, SIOCINQ)), SHOW(queued(fresh(0), SIOCOUTQ));
    write(client, "abc", 3), write(server, "a", 1);
    SHOW(queued(client, SIOCOUTQ)), SHOW(queued(client, SIOCOUTQNSD)), SHOW(queued(server, SIOCINQ));
    fill(client);
    SHOW(queued(client, SIOCOUTQ) > 0), SHOW(queued(client, SIOCOUTQNSD) > 0);
}

CASE(a_full_backlog_leaves_a_connect_pending) {
    bind_with(0), listen(listener, 1);
    for (int count = 0; count < 3; count++) SHOW(dial(client = fresh(SOCK_NONBLOCK))), SHOW(ready(client, ALL, 0));
    SHOW(info(listener).tcpi_unacked), SHOW(info(listener).tcpi_sacked), SHOW(info(client).tcpi_state);
    SHOW(dial(client)), SHOW(write(client, "a", 1)), SHOW(read(client, data, 1));
    close(client);
}

CASE(a_refused_connect_is_an_error_until_that_is_read) {
    bind_with(0);
    SHOW(dial(client = fresh(SOCK_NONBLOCK)));
    int epoll = watch(client, ALL);
    SHOW(ready(client, ALL, 1)), SHOW(ready(client, 0, 0)), SHOW(next_events(epoll));
    SHOW(get(client, SOL_SOCKET, SO_ERROR)), SHOW(get(client, SOL_SOCKET, SO_ERROR));
    SHOW(ready(client, ALL, 0)), SHOW(next_events(epoll));
}

CASE(a_second_connect_keeps_duplicates_and_epoll) {
    bind_with(0), dial(client = fresh(SOCK_NONBLOCK));
    int copy = dup(client), epoll = watch(client, ALL);
    listen(listener, 1);
    for (int count = 0; count < 4; count++) SHOW(dial(client));
    SHOW(next_events(epoll)), SHOW(write(copy, "ab", 2)), SHOW(read(copy, data, 1));
    close(client), close(copy), server = accept(listener, 0, 0);
    SHOW(recv(server, data, 9, MSG_WAITALL));
}

CASE(a_connection_ends_with_its_last_descriptor) {
    pair();
    int copy = fcntl(client, F_DUPFD_CLOEXEC, 50);
    close(client), fcntl(dup2(copy, 60), F_SETFL, O_NONBLOCK);
    SHOW(read(copy, data, 1));
    CHILD(nap(1), write(60, "ab", 2), close(60), nap(1), execlp("sleep", "sleep", "99", NULL));
    close(copy), dup2(listener, 60);
    SHOW(read(server, data, 9)), SHOW(lap()), SHOW(read(server, data, 9)), SHOW(lap());
}

CASE(a_killed_process_closes_or_resets) {
    for (int unread = 0; unread < 2; unread++) {
        pair(), write(client, "a", unread);
        pid_t child = CHILD(pause());
        close(server), kill(child, SIGKILL), join(child);
        SHOW(ready(client, ALL, 0)), SHOW(read(client, data, 1));
    }
}

CASE(a_socket_survives_in_a_message) {
    int ends[2];
    pair(), socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    struct { struct cmsghdr header; int link; } rights = {{CMSG_LEN(4), SOL_SOCKET, SCM_RIGHTS}, server};
    struct msghdr message = {0, 0, &(struct iovec){data, 1}, 1, &rights, sizeof rights};
    sendmsg(ends[0], &message, 0), close(server);
    SHOW(ready(client, ALL, 0));
    join(CHILD(recvmsg(ends[1], &message, 0), write(rights.link, "ab", 2)));
    SHOW(recv(client, data, 9, MSG_WAITALL));
}

CASE(workers_share_a_listener) {
    bind_with(0), listen(listener, 8);
    for (int count = 0; count < 3; count++) CHILD(write(accept(listener, 0, 0), "a", 1));
    for (int count = 0; count < 3; count++) dial(client = fresh(0)), SHOW(recv(client, data, 9, MSG_WAITALL));
}

CASE(shutdown_ends_one_direction_for_all_duplicates) {
    for (int how = SHUT_RD; how <= SHUT_RDWR + 1; how++) {
        pair(), write(server, "ab", 2);
        SHOW(shutdown(dup(client), how)), SHOW(ready(client, ALL, 0)), SHOW(ready(server, ALL, 0));
        SHOW(read(client, data, 9)), SHOW(recv(client, data, 9, MSG_DONTWAIT)), SHOW(write(client, "a", 1));
    }
}

CASE(shutdown_wakes_blocked_calls) {
    pair();
    CHILD(nap(1), shutdown(server, SHUT_RD), nap(1), shutdown(listener, SHUT_RDWR));
    SHOW(read(server, data, 1)), SHOW(lap()), SHOW(accept(listener, 0, 0)), SHOW(lap());
}

CASE(a_reset_is_reported_once_after_the_data) {
    pair(), write(server, "abc", 3), reset(server);
    SHOW(ready(client, ALL, 0)), SHOW(next_events(watch(client, EPOLLIN | EPOLLONESHOT)));
    SHOW(recv(client, data, 9, MSG_WAITALL)), SHOW(read(client, data, 9)), SHOW(read(client, data, 9));
    SHOW(ready(client, ALL, 0)), SHOW(write(client, "a", 1)), SHOW(shutdown(client, SHUT_WR));
}

CASE(a_reset_wakes_a_poll_and_a_full_read) {
    for (int polls = 0; polls < 2; polls++) {
        pair();
        CHILD(write(server, "a", 1), nap(1), write(server, "bc", 2), reset(server));
        close(server);
        SHOW(polls ? ready(client, 0, 9) : recv(client, data, 9, MSG_WAITALL));
    }
}

CASE(a_write_to_a_closed_peer_breaks_the_pipe) {
    pair(), close(server);
    SHOW(write(client, "a", 1)), SHOW(ready(client, ALL, 0));
    signal(SIGPIPE, SIG_DFL);
    SHOW(send(client, "a", 1, MSG_NOSIGNAL)), SHOW(join(CHILD(write(client, "a", 1))));
}

CASE(queued_connections_can_be_reset_by_either_side) {
    bind_with(0), listen(listener, 8), dial(client = fresh(0)), reset(client);
    server = accept(listener, 0, 0);
    SHOW(ready(server, ALL, 0)), SHOW(read(server, data, 1));
    dial(client = fresh(0)), close(listener);
    SHOW(read(client, data, 1));
}

CASE(a_peek_can_wait_for_all) {
    pair(), write(client, "ab", 2);
    SHOW(recv(server, data, 4, MSG_PEEK)), SHOW(recv(server, data, 4, MSG_PEEK | MSG_WAITALL | MSG_DONTWAIT));
    CHILD(nap(1), write(client, "cde", 3), nap(1), shutdown(client, SHUT_WR));
    SHOW(recv(server, data, 4, MSG_PEEK | MSG_WAITALL)), SHOW(lap()), note("%s", data);
    SHOW(recv(server, data, 9, MSG_PEEK | MSG_WAITALL)), SHOW(lap());
    SHOW(recv(server, 0, 1, MSG_TRUNC)), SHOW(recv(server, data, 9, MSG_WAITALL)), note("%s", data);
}

CASE(timeouts_are_inherited_and_return_a_part) {
    bind_with(0), time_out(listener, SO_RCVTIMEO, 2), pair();
    SHOW(accept(listener, 0, 0)), SHOW(lap()), SHOW(read(dup(server), data, 1)), SHOW(lap());
    write(client, "ab", 2);
    SHOW(recv(server, data, 9, MSG_WAITALL)), SHOW(lap());
}

static void ignore(int signal) {}

CASE(a_signal_restarts_only_a_read_without_timeout_or_data) {
    pair(), sigaction(SIGUSR1, &(struct sigaction){.sa_handler = ignore, .sa_flags = SA_RESTART}, 0);
    CHILD(for (int count = 0; count < 3; count++) nap(1), kill(getppid(), SIGUSR1), nap(1), write(client, "a", !count));
    SHOW(recv(server, data, 9, MSG_WAITALL)), SHOW(lap());
    time_out(server, SO_RCVTIMEO, 9);
    SHOW(read(server, data, 9));
}

CASE(each_arrival_is_an_edge) {
    pair();
    int epoll = watch(server, ALL | EPOLLET), accepts = watch(listener, EPOLLIN | EPOLLET), count = 0;
    SHOW(next_events(epoll)), SHOW(next_events(epoll));
    for (int round = 0; round < 4; round++) write(client, "a", 1), count += next_events(epoll) & EPOLLIN;
    SHOW(count), SHOW(read(server, data, 1)), SHOW(next_events(epoll));
    SHOW(read(server, data, 999)), SHOW(next_events(epoll));
    close(client);
    SHOW(next_events(epoll)), SHOW(next_events(epoll));
    for (count = 0; count < 2; count++) dial(fresh(0)), SHOW(next_events(accepts)), SHOW(next_events(accepts));
}

CASE(room_to_write_is_an_edge) {
    pair(), fill(client);
    int epoll = watch(client, EPOLLOUT | EPOLLET);
    SHOW(next_events(epoll));
    while (recv(server, data, sizeof data, MSG_DONTWAIT) > 0) {}
    SHOW(next_events(epoll)), SHOW(next_events(epoll));
}

CASE(small_buffers_hold_less_than_the_default) {
    bind_with(0), set(listener, SOL_SOCKET, SO_RCVBUF, 4096), pair(), set(client, SOL_SOCKET, SO_SNDBUF, 4096);
    SHOW(send(client, data, sizeof data, MSG_DONTWAIT) < 200000);
}

static void *read_once(void *unused) { return (void *)read(server, data, 9); }
static void *accept_once(void *unused) { return (void *)write(accept(listener, 0, 0), "abc", 3); }

CASE(a_read_and_an_accept_outlive_their_descriptors) {
    pthread_t thread;
    void *result;
    pair(), pthread_create(&thread, 0, read_once, 0), nap(1), close(server), SHOW(ready(client, POLLIN, 1));
    write(client, "ab", 2), pthread_join(thread, &result), SHOW(result), SHOW(read(client, data, 9));
    pair(), time_out(server, SO_RCVTIMEO, 2), lap(), pthread_create(&thread, 0, read_once, 0), nap(1), close(server);
    SHOW(read(client, data, 9)), SHOW(lap());
    int copy = dup(listener); // it holds the port
    pthread_create(&thread, 0, accept_once, 0), nap(1), close(listener), nap(1);
    SHOW(dial(client = fresh(0))), SHOW(read(client, data, 9));
}

CASE(a_read_into_a_bad_buffer_keeps_the_data) {
    pair(), write(client, "abc", 3);
    SHOW(read(server, BAD_POINTER, 9)), SHOW(ready(server, POLLIN, 0)), SHOW(recv(server, data, 9, MSG_DONTWAIT));
}

CASE(a_refused_socket_cannot_listen_or_listens_well) {
    bind_with(0), dial(client = fresh(SOCK_NONBLOCK)), ready(client, ALL, 9), SHOW(listen(client, 1));
    SHOW(get(client, SOL_SOCKET, SO_ERROR)), SHOW(listen(client, 1)), SHOW(dial(client));
    address.sin_port = 0, listener = client;
    // Once `connect` has reported the failure, some kernels let the socket listen.
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 1)) bind_with(0), listen(listener, 1);
    SHOW(ready(listener, ALL, 0)), getsockname(listener, (void *)&address, &(socklen_t){sizeof address});
    SHOW(dial(fresh(0))), SHOW(ready(listener, ALL, 9)), SHOW(accept(listener, 0, 0) > 0), SHOW(ready(listener, ALL, 0));
}

CASE(a_signal_of_input_ends_a_sleep) {
    pair(), signal(SIGIO, ignore);
    SHOW(fcntl(server, F_SETOWN_EX, &(struct f_owner_ex){F_OWNER_PID, getpid()})), fcntl(server, F_SETFL, O_ASYNC);
    CHILD(nap(1), write(client, "a", 1), nap(400));
    SHOW(usleep(9000 * tick_ms)), SHOW(lap()), SHOW(fcntl(server, F_GETOWN) == getpid());
}
