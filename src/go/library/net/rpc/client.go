// The RPC client. Like the network's, its state is internal: see net/queue.go.

package rpc

import (
	"builtin"
	"encoding/gob"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
)

type ServerError string

func (e ServerError) Error() string { return string(e) }

var ErrShutdown = errors.New("connection is shut down")

type Call struct {
	ServiceMethod string
	Args          any
	Reply         any
	Error         error
	Done          chan *Call
}

// An exchange is a request and, later, its response. The same object travels in both directions.
type exchange struct {
	method  string
	body    *gob.message
	problem string // the server's error
	cut     error  // the error of reading a response that the server could not encode
	err     error  // the reason why no response will arrive
	client  *Client
	// For Go, the call and two of its fields. Call instead waits on the channel until finished is set.
	call           *Call
	reply          any
	done           chan *Call
	response       chan struct{}
	finished       bool
	previous, next *exchange // the client's pending exchanges, oldest first
}

type Client struct {
	conn              *net.conn
	first, last       *exchange
	closing, shutdown bool
	garbled           bool // Go would have buffered half a request
}

func connection(conn io.ReadWriteCloser) *net.conn {
	c, ok := conn.(*net.conn)
	if !ok {
		builtin.unsupported("RPC over a connection that package net did not create")
	}
	return c
}

func NewClient(conn io.ReadWriteCloser) *Client {
	client := &Client{conn: connection(conn)}
	net.internal(client)
	go client.input()
	return client
}

func Dial(network, address string) (*Client, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return NewClient(conn), nil
}

func DialHTTP(network, address string) (*Client, error) {
	return DialHTTPPath(network, address, DefaultRPCPath)
}

func DialHTTPPath(network, address, path string) (*Client, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	c := connection(conn)
	net.step("sends an HTTP request")
	c.send(http.connect(path))
	response, err := c.receive()
	status, ok := response.(http.status)
	switch {
	case status == connected:
		return NewClient(c), nil
	case ok:
		err = errors.New("unexpected HTTP response: " + string(status))
	case err == nil:
		builtin.unsupported("rpc.DialHTTP to a server other than http.Serve")
	case err == io.EOF:
		err = io.ErrUnexpectedEOF
	}
	c.Close()
	return nil, &net.OpError{Op: "dial-http", Net: network + " " + address, Err: err}
}

// take removes an exchange from the pending ones. It returns false if it was not among them.
func (client *Client) take(x *exchange) bool {
	if x.client == nil {
		return false
	}
	if x.previous == nil {
		client.first = x.next
	} else {
		x.previous.next = x.next
	}
	if x.next == nil {
		client.last = x.previous
	} else {
		x.next.previous = x.previous
	}
	x.client, x.previous, x.next = nil, nil, nil
	return true
}

// send encodes and sends a request. If that fails, it finishes the exchange.
func (client *Client) send(x *exchange, args any) {
	if client.conn == nil {
		builtin.unsupported("an rpc.Client that no function of net/rpc has created")
	}
	body, problem := gob.marshal(args)
	net.step("sends an RPC request")
	switch {
	case client.closing || client.shutdown:
		net.acquire(client.conn.in.socket)
		x.err = ErrShutdown
	case problem != "":
		client.garbled = true
		x.err = errors.New(problem)
	case client.garbled:
		builtin.unsupported("a call on an rpc.Client after an encoding error, which corrupts its connection,")
	default:
		x.body, x.client, x.previous = body, client, client.last
		if client.last == nil {
			client.first = x
		} else {
			client.last.next = x
		}
		client.last = x
		err := client.conn.send(x)
		if err == nil || !client.take(x) {
			return
		}
		x.err = err
	}
	client.finish(x)
}

// result returns the error of a finished exchange. If there is none, it stores the reply.
func (client *Client) result(x *exchange, reply any) error {
	switch {
	case x.err != nil:
		return x.err
	case x.problem != "":
		return ServerError(x.problem)
	}
	cause := x.cut
	if cause == nil {
		problem := gob.decode(x.body, reply)
		if problem == "" {
			return nil
		}
		cause = errors.New(problem)
	}
	client.stop(cause)
	return errors.New("reading body " + cause.Error())
}

// finish hands an exchange back to the caller.
func (client *Client) finish(x *exchange) {
	if x.call == nil {
		net.release(x.response)
		x.finished = true
		net.wake(x.response)
		return
	}
	if err := client.result(x, x.reply); err != nil {
		x.call.Error = err
	}
	select {
	case x.done <- x.call:
	default:
	}
}

// stop fails all pending and future calls.
func (client *Client) stop(err error) {
	client.shutdown = true
	if err == io.EOF && client.closing {
		err = ErrShutdown
	} else if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	for x := client.first; x != nil; x = client.first {
		if client.take(x) {
			x.err = err
			client.finish(x)
		}
	}
}

// input receives responses until the connection ends.
func (client *Client) input() {
	for !client.shutdown {
		value, err := client.conn.receive()
		if err != nil {
			client.stop(err)
			return
		}
		x, ok := value.(*exchange)
		if !ok {
			builtin.unsupported("an RPC response that net/rpc did not write")
		}
		if client.take(x) {
			client.finish(x)
		}
	}
}

func (client *Client) Call(serviceMethod string, args any, reply any) error {
	x := &exchange{method: serviceMethod, response: make(chan struct{})}
	net.internal(x)
	client.send(x, args)
	net.wait(x.response, &x.finished, false, nil)
	net.acquire(x.response)
	return client.result(x, reply)
}

func (client *Client) Go(serviceMethod string, args any, reply any, done chan *Call) *Call {
	if done == nil {
		done = make(chan *Call, 10)
	} else if cap(done) == 0 {
		log.Panic("rpc: done channel is unbuffered")
	}
	call := &Call{ServiceMethod: serviceMethod, Args: args, Reply: reply, Done: done}
	x := &exchange{method: serviceMethod, call: call, reply: reply, done: done}
	net.internal(x)
	client.send(x, args)
	return call
}

func (client *Client) Close() error {
	net.step("closes an RPC client")
	if client.closing {
		return ErrShutdown
	}
	client.closing = true
	client.conn.in.quiet = client.first == nil
	return client.conn.close()
}
