// The RPC server.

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

const (
	DefaultRPCPath   = "/_goRPC_"
	DefaultDebugPath = "/debug/rpc"
)

const connected = http.status("200 Connected to Go RPC")

// An opaque is the target of a reference of any type.
type opaque struct{}

// describe returns the name of the receiver's type as %T prints it, whether it has a method that can be
// called remotely, and whether only a pointer to it has one.
func describe(receiver any) (name string, suitable, needsPointer bool)

// lookup returns the index of the receiver's remote method with this name, or -1.
func lookup(receiver any, name string) int

// allocate returns pointers to a new argument and a new reply for a method.
func allocate(method int) (argument, reply any)

// bind returns a method with its receiver, and the words to call it with. Of the two functions, only the one
// that fits the representation of the argument is not nil.
func bind(receiver any, method int, argument, reply any) (
	byValue func(int, *opaque) error, value int,
	byReference func(*opaque, *opaque) error, reference *opaque,
	result *opaque,
)

type service struct {
	name       string
	receiver   any
	registered chan struct{} // holds the clock of the registration
	next       *service
}

type Server struct {
	services *service
}

func NewServer() *Server { return new(Server) }

var DefaultServer = NewServer()

func (server *Server) find(name string) *service {
	net.internal(server)
	it := server.services
	for it != nil && it.name != name {
		it = it.next
	}
	return it
}

func registrationError(text string) error {
	text = "rpc.Register: " + text
	log.Print(text)
	return errors.New(text)
}

func (server *Server) Register(receiver any) error {
	full, _, _ := describe(receiver)
	dot := net.lastIndex(full, '.')
	if net.lastIndex(full, '[') >= 0 || net.lastIndex(full, ' ') >= 0 || dot < 0 {
		builtin.unsupported("rpc.Register of a value of type " + full)
	}
	name := full[dot+1:]
	if name[0] == '_' || 'a' <= name[0] && name[0] <= 'z' {
		return registrationError("type " + name + " is not exported")
	}
	return server.RegisterName(name, receiver)
}

func (server *Server) RegisterName(name string, receiver any) error {
	full, suitable, needsPointer := describe(receiver)
	switch {
	case name == "":
		return registrationError("no service name for type " + full)
	case !suitable && needsPointer:
		return registrationError("type " + name + " has no exported methods of suitable type (hint: pass a pointer to value of that type)")
	case !suitable:
		return registrationError("type " + name + " has no exported methods of suitable type")
	}
	it := &service{name: name, receiver: receiver, registered: make(chan struct{})}
	net.internal(it)
	net.step("registers an RPC service")
	if server.find(name) != nil {
		return errors.New("rpc: service already defined: " + name)
	}
	net.release(it.registered)
	it.next, server.services = server.services, it
	return nil
}

// A session is the server's state for one connection.
type session struct {
	conn     *net.conn
	running  int  // number of requests that have no response yet
	idle     bool // running is 0
	handlers chan struct{}
}

func (server *Server) ServeConn(conn io.ReadWriteCloser) {
	s := &session{conn: connection(conn), idle: true, handlers: make(chan struct{})}
	net.internal(s)
	for {
		value, err := s.conn.receive()
		if err != nil {
			break
		}
		x, ok := value.(*exchange)
		if !ok {
			builtin.unsupported("a client of ServeConn other than rpc.Dial or rpc.NewClient")
		}
		receiver, method, problem := server.route(x.method)
		s.running, s.idle = s.running+1, false
		if problem != "" {
			s.respond(x, nil, problem)
			continue
		}
		go s.handle(x, receiver, method)
	}
	if !s.idle {
		net.wait(s.handlers, &s.idle, false, nil)
	}
	net.acquire(s.handlers)
	s.conn.close()
}

// route returns the receiver and the method that a name of the form "Service.Method" stands for.
func (server *Server) route(name string) (receiver any, method int, problem string) {
	dot := net.lastIndex(name, '.')
	if dot < 0 {
		return nil, 0, "rpc: service/method request ill-formed: " + name
	}
	it := server.find(name[:dot])
	if it == nil {
		return nil, 0, "rpc: can't find service " + name
	}
	net.acquire(it.registered)
	if method = lookup(it.receiver, name[dot+1:]); method < 0 {
		return nil, 0, "rpc: can't find method " + name
	}
	return it.receiver, method, ""
}

// handle executes a request. It allocates the argument and the reply itself, so that they are not shared and
// the method's accesses to them are no steps.
func (s *session) handle(x *exchange, receiver any, method int) {
	argument, reply := allocate(method)
	problem := gob.decode(x.body, argument)
	if problem == "" {
		var err error
		byValue, value, byReference, reference, result := bind(receiver, method, argument, reply)
		if byValue != nil {
			err = byValue(value, result)
		} else {
			err = byReference(reference, result)
		}
		if err != nil {
			problem = err.Error()
		}
	}
	s.respond(x, reply, problem)
}

func (s *session) respond(x *exchange, reply any, problem string) {
	var body *gob.message
	var unencodable string
	if problem == "" {
		body, unencodable = gob.marshal(reply)
	}
	if unencodable != "" {
		log.Println("rpc: gob error encoding body:", unencodable)
		if x.cut = io.EOF; gob.hasDescriptor(reply) {
			x.cut = io.ErrUnexpectedEOF
		}
	}
	net.step("sends an RPC response")
	x.body, x.problem = body, problem
	s.conn.send(x)
	if unencodable != "" {
		s.conn.close()
	}
	net.release(s.handlers)
	s.running--
	s.idle = s.running == 0
	net.wake(s.handlers)
}

func (server *Server) Accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			log.Print("rpc.Serve: accept:", err.Error())
			return
		}
		go server.ServeConn(conn)
	}
}

func (server *Server) serveConnect(c *net.conn, path string) {
	c.send(connected)
	server.ServeConn(c)
}

func (server *Server) HandleHTTP(rpcPath, debugPath string) { http.Handle(rpcPath, server) }

func Register(receiver any) error                  { return DefaultServer.Register(receiver) }
func RegisterName(name string, receiver any) error { return DefaultServer.RegisterName(name, receiver) }
func ServeConn(conn io.ReadWriteCloser)            { DefaultServer.ServeConn(conn) }
func Accept(l net.Listener)                        { DefaultServer.Accept(l) }
func HandleHTTP()                                  { DefaultServer.HandleHTTP(DefaultRPCPath, DefaultDebugPath) }
