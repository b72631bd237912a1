// Listeners, and dialing them.

package net

import "time"

type Listener interface {
	Accept() (Conn, error)
	Close() error
	Addr() Addr
}

type listener struct {
	network string
	name    host
	port    int
	backlog *queue
	next    *listener
}

// firstEphemeralPort is the first port that is assigned to a socket that asks for none.
const firstEphemeralPort = 49152

// machine holds the state that all sockets share.
var machine struct {
	listeners *listener
	assigned  int // number of ephemeral ports that have been assigned
}

// find returns the listener whose address overlaps the given one, or nil. Unix sockets have port 0.
func find(name host, port int) *listener {
	internal(&machine)
	for l := machine.listeners; l != nil; l = l.next {
		if l.port == port && (l.name == name || port != 0 && (l.name.isWildcard() || name.isWildcard())) {
			return l
		}
	}
	return nil
}

// unbind frees the address of a listener.
func (l *listener) unbind() {
	for link := &machine.listeners; *link != nil; link = &(*link).next {
		if *link == l {
			*link = l.next
			return
		}
	}
}

// removeSocketFile implements os.Remove. It returns false if the file does not exist.
func removeSocketFile(path string) bool {
	step("removes a file")
	l := find(host(path), 0)
	if l != nil {
		l.unbind()
	}
	return l != nil
}

func ephemeralPort() int {
	internal(&machine)
	for {
		port := firstEphemeralPort + machine.assigned%(65536-firstEphemeralPort)
		machine.assigned++
		if find("", port) == nil {
			return port
		}
	}
}

func Listen(network, text string) (Listener, error) {
	name, port, err := resolve(network, text)
	if err != nil {
		return nil, &OpError{Op: "listen", Net: network, Err: err}
	}
	l := &listener{network: network, name: name, port: port, backlog: newQueue()}
	internal(l)
	step("listens")
	if network != "unix" && port == 0 {
		l.port = ephemeralPort()
	}
	if find(name, l.port) != nil {
		return nil, &OpError{"listen", network, nil, address(network, name, port), failure("bind: address already in use")}
	}
	if network == "tcp" && name.isWildcard() {
		l.name = "::"
	} else if name.isWildcard() {
		l.name = "0.0.0.0"
	}
	l.next, machine.listeners = machine.listeners, l
	return l, nil
}

func (l *listener) Addr() Addr { return address(l.network, l.name, l.port) }

func (l *listener) Accept() (Conn, error) {
	if c, ok := l.backlog.pop(true).(*conn); ok {
		return c, nil
	}
	acquire(l.backlog.socket)
	return nil, &OpError{"accept", l.network, nil, l.Addr(), errClosed}
}

func (l *listener) Close() error {
	step("closes a listener")
	if l.backlog.ended {
		return &OpError{"close", l.network, nil, l.Addr(), errClosed}
	}
	release(l.backlog.socket)
	l.unbind()
	for it := l.backlog.discard(); it != nil; it = it.next {
		it.value.(*conn).hangUp(true)
	}
	return nil
}

func Dial(network, text string) (Conn, error) {
	name, port, err := resolve(network, text)
	if err != nil {
		return nil, &OpError{Op: "dial", Net: network, Err: err}
	}
	target := name
	if name.isWildcard() {
		target = "127.0.0.1"
	}
	step("dials")
	if l := find(target, port); l != nil {
		client, server := connect(network)
		client.name, server.name, server.port = target, target, port
		if network == "unix" {
			client.name = "@"
		}
		if l.backlog.push(server) {
			return client, nil
		}
	}
	cause := failure("connect: connection refused")
	if network == "unix" && name[0] != '@' {
		cause = "connect: no such file or directory"
	}
	return nil, &OpError{"dial", network, nil, address(network, name, port), cause}
}

// DialTimeout never times out, because a local connection is established or refused at once.
func DialTimeout(network, text string, timeout time.Duration) (Conn, error) {
	return Dial(network, text)
}
