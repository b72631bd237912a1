// The part of net/http that serves net/rpc.

package http

import (
	"builtin"
	"net"
)

// Handler is implemented only by *rpc.Server and *ServeMux.
type Handler interface {
	serveConnect(c *net.conn, path string)
}

// A connect is the request with which an RPC client opens a connection. It holds the path.
type connect string

// A status is the response to a connect.
type status string

type route struct {
	path    string
	handler Handler
	next    *route
}

type ServeMux struct {
	routes *route
}

func NewServeMux() *ServeMux { return new(ServeMux) }

var DefaultServeMux = NewServeMux()

func (mux *ServeMux) find(path string) Handler {
	net.internal(mux)
	for it := mux.routes; it != nil; it = it.next {
		if it.path == path {
			return it.handler
		}
	}
	return nil
}

func (mux *ServeMux) Handle(path string, handler Handler) {
	if path == "" || path[0] != '/' || path[len(path)-1] == '/' {
		builtin.unsupported("the HTTP pattern \"" + path + "\"")
	}
	net.step("registers an HTTP handler")
	if mux.find(path) != nil {
		panic(net.failure("pattern \"" + path + "\" conflicts with pattern \"" + path + "\""))
	}
	it := &route{path: path, handler: handler}
	net.internal(it)
	it.next, mux.routes = mux.routes, it
}

func Handle(path string, handler Handler) { DefaultServeMux.Handle(path, handler) }

func (mux *ServeMux) serveConnect(c *net.conn, path string) {
	if handler := mux.find(path); handler != nil {
		handler.serveConnect(c, path)
		return
	}
	c.send(status("404 Not Found"))
	c.receive()
	c.close()
}

func serve(c *net.conn, handler Handler) {
	request, err := c.receive()
	if err != nil {
		c.close()
		return
	}
	path, ok := request.(connect)
	if !ok {
		builtin.unsupported("a client of http.Serve other than rpc.DialHTTP")
	}
	if handler == nil {
		handler = DefaultServeMux
	}
	handler.serveConnect(c, string(path))
}

func Serve(l net.Listener, handler Handler) error {
	defer l.Close()
	for {
		accepted, err := l.Accept()
		if err != nil {
			return err
		}
		c, ok := accepted.(*net.conn)
		if !ok {
			builtin.unsupported("HTTP over a connection type of the program's own")
		}
		go serve(c, handler)
	}
}

func ListenAndServe(address string, handler Handler) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return Serve(l, handler)
}
