"""Random sequences of socket calls, and their results on the sockets of this process."""

import errno
import select
import socket
import struct
import time

LINGER_0 = struct.pack("ii", 1, 0)


def poll(sock):
    poller = select.poll()
    poller.register(sock, select.POLLIN | select.POLLOUT | select.POLLRDHUP)
    return [events for _, events in poller.poll(0)]


def unread(sock):
    import fcntl
    import termios

    return fcntl.ioctl(sock, termios.FIONREAD, bytes(4))


def receive_into(sock, size):
    buffer = bytearray(size)
    return sock.recv_into(buffer), buffer


CALLS = {
    "send": lambda sock, n: sock.send(bytes(range(n))),
    "sendmsg": lambda sock, n: sock.sendmsg([b"<", bytes(range(n))]),
    "recv": lambda sock, n: sock.recv(n),
    "peek": lambda sock, n: sock.recv(n, socket.MSG_PEEK),
    "recv_into": receive_into,
    "recvmsg": lambda sock, n: sock.recvmsg(n + 1)[:3],
    "poll": lambda sock, n: poll(sock),
    "select": lambda sock, n: [len(it) for it in select.select([sock], [sock], [sock], 0)],
    "unread": lambda sock, n: unread(sock),
    "error": lambda sock, n: sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR),
    "peer": lambda sock, n: len(sock.getpeername()),
}
ENDINGS = {
    "shutdown": lambda sock, n: sock.shutdown(n % 3),
    "close": lambda sock, n: sock.close(),
    "abort": lambda sock, n: (sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER_0), sock.close()),
}
ACTIONS = CALLS | ENDINGS


class Sockets:
    """The sockets of one sequence, by name. Names in capitals belong to the server's side."""

    def __init__(self, addresses):
        self.addresses, self.open, self.bound = addresses, {}, {}

    def create(self, name, kind, binds):
        sock = self.open[name] = socket.socket(type=kind)
        sock.setblocking(False)
        if kind == socket.SOCK_STREAM:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if binds:
            sock.bind((self.addresses[name.isupper()], 0))
            self.bound[name] = sock.getsockname()

    def pair(self, name, other):
        self.open[name], self.open[other] = socket.socketpair()
        self.open[name].setblocking(False)
        self.open[other].setblocking(False)

    def listen(self, name):
        self.open[name].listen(16)

    def stop(self, name, action):
        del self.bound[name]  # another process may now take the port
        return ENDINGS[action](self.open[name], 0)

    def accept(self, name, new):
        if new not in self.open:
            self.open[new], _ = self.open[name].accept()
            self.open[new].setblocking(False)

    def connect(self, name, target):
        return target in self.bound and self.open[name].connect(self.bound[target])

    def sendto(self, name, target, size):
        return self.open[name].sendto(bytes(range(size)), self.bound[target])

    def recvfrom(self, name, size):
        data, sender = self.open[name].recvfrom(size)
        return data, [it for it, address in self.bound.items() if address == sender]

    def call(self, name, action, number):
        return name in self.open and ACTIONS[action](self.open[name], number)

    def apply(self, step):
        try:
            return getattr(self, step[0])(*step[1:])
        except OSError as error:
            return errno.errorcode[error.errno]
        except ValueError:  # a closed socket was polled
            return "ValueError"


def random_call(rng, names, endings):
    action = rng.choice(endings if rng.random() < 0.15 else ["send", "recv", "poll", *CALLS])
    return "call", rng.choice(names), action, rng.choice([0, 1, 2, 5, 40, 201])


def stream_steps(rng):
    yield from (("create", it, socket.SOCK_STREAM, it.isupper()) for it in ("LISTENER", "DEAF", "a", "b"))
    yield "listen", "LISTENER"
    yield "connect", "a", "LISTENER"
    if rng.random() < 0.7:
        yield "accept", "LISTENER", "A"
    for _ in range(40):
        draw = rng.random()
        if draw < 0.08:
            yield "connect", "b", rng.choice(["LISTENER", "DEAF"])
        elif draw < 0.16:
            yield "accept", "LISTENER", rng.choice("AB")
        elif draw < 0.18:
            yield "stop", "LISTENER", rng.choice(["close", "shutdown"])
            break
        elif draw < 0.35:
            yield random_call(rng, ["b", "B", "LISTENER"], ["poll"])
        else:
            yield random_call(rng, "aA", ["shutdown", *ENDINGS])
    yield from (random_call(rng, "aAbB", ["poll"]) for _ in range(8))


def datagram_steps(rng):
    yield from (("create", it, socket.SOCK_DGRAM, True) for it in ("a", "b", "C", "DEAF"))
    yield "connect", "DEAF", "DEAF"  # its port is now unreachable for the others
    for _ in range(40):
        draw, name, target = rng.random(), rng.choice("abC"), rng.choice(["a", "b", "C", "DEAF"])
        if draw < 0.1:
            yield "connect", name, target
        elif draw < 0.35:
            yield "sendto", name, target, rng.choice([0, 3, 100])
        elif draw < 0.5:
            yield "recvfrom", name, rng.choice([0, 2, 200])
        else:
            yield random_call(rng, "abC", ["shutdown", "poll", "poll"])


def pair_steps(rng):
    yield "pair", "a", "b"
    for _ in range(30):
        yield random_call(rng, "ab", ["shutdown", "shutdown", "close"])


def on_linux(steps, pause):
    sockets = Sockets(["127.0.0.1"] * 2)
    try:
        return [(sockets.apply(step), pause and time.sleep(pause))[0] for step in steps]
    finally:
        for sock in sockets.open.values():
            sock.close()
