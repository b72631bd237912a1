// Addresses. The only host is the local one.

package net

import (
	"builtin"
	"strconv"
)

type Addr interface {
	Network() string
	String() string
}

// A host is an IP address in its textual form.
type host string

func (h host) String() string { return string(h) }

// isWildcard reports whether the host stands for all addresses of the machine.
func (h host) isWildcard() bool { return h == "" || h == "0.0.0.0" || h == "::" }

type TCPAddr struct {
	IP   host
	Port int
	Zone string
}

func (a *TCPAddr) Network() string { return "tcp" }
func (a *TCPAddr) String() string  { return JoinHostPort(string(a.IP), strconv.Itoa(a.Port)) }

type UnixAddr struct {
	Name string
	Net  string
}

func (a *UnixAddr) Network() string { return a.Net }
func (a *UnixAddr) String() string  { return a.Name }

type pipeAddr struct{}

func (pipeAddr) Network() string { return "pipe" }
func (pipeAddr) String() string  { return "pipe" }

// address returns the Addr of a socket. For a Unix socket, name is the path.
func address(network string, name host, port int) Addr {
	switch network {
	case "pipe":
		return pipeAddr{}
	case "unix":
		return &UnixAddr{string(name), network}
	}
	return &TCPAddr{IP: name, Port: port}
}

func lastIndex(text string, b byte) int {
	i := len(text) - 1
	for i >= 0 && text[i] != b {
		i--
	}
	return i
}

func JoinHostPort(host, port string) string {
	if lastIndex(host, ':') >= 0 {
		host = "[" + host + "]"
	}
	return host + ":" + port
}

func SplitHostPort(hostport string) (host, port string, err error) {
	colon := lastIndex(hostport, ':')
	if colon < 0 || hostport[0] == '[' && lastIndex(hostport, ']') == len(hostport)-1 {
		return "", "", &AddrError{"missing port in address", hostport}
	}
	host, port = hostport[:colon], hostport[colon+1:]
	bracketed := len(host) >= 2 && host[0] == '[' && host[len(host)-1] == ']'
	if bracketed {
		host = host[1 : len(host)-1]
	}
	if lastIndex(host+port, '[') >= 0 || lastIndex(host+port, ']') >= 0 {
		builtin.unsupported("the address " + hostport)
	}
	if !bracketed && lastIndex(host, ':') >= 0 {
		return "", "", &AddrError{"too many colons in address", hostport}
	}
	return host, port, nil
}

// resolve parses the arguments of Listen or Dial.
func resolve(network, text string) (host, int, error) {
	if network == "unix" && text != "" {
		return host(text), 0, nil
	}
	if network != "tcp" && network != "tcp4" || text == "" {
		builtin.unsupported("the network \"" + network + "\" with the address \"" + text + "\"")
	}
	name, digits, err := SplitHostPort(text)
	if err != nil {
		return "", 0, err
	}
	port := 0
	for i := 0; i < len(digits); i++ {
		if digits[i] < '0' || digits[i] > '9' {
			builtin.unsupported("a port that is not a number (" + text + ")")
		}
		if port = 10*port + int(digits[i]-'0'); port > 65535 {
			return "", 0, &AddrError{"invalid port", digits}
		}
	}
	if name == "localhost" {
		name = "127.0.0.1"
	}
	if name != "127.0.0.1" && name != "::1" && !host(name).isWildcard() {
		builtin.unsupported("a host other than localhost (" + text + ")")
	}
	return host(name), port, nil
}
