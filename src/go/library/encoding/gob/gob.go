// Deep copies with the observable rules of gob, for net/rpc. The encoding itself is not gob's.

package gob

import "net"

// A message is an encoded value. It is immutable.
type message struct{}

// encode returns the encoding of a value, or the text of an error. known lists a value of each type that may
// be in an interface. If the error is that of a nil pointer, Go panics with it.
func encode(value any, known *registration) (encoded *message, problem string, panics bool)

// decode stores the encoded value where the pointer points. It returns the text of an error, or "".
func decode(encoded *message, pointer any) string

// hasDescriptor reports whether gob sends a description of the value's type before the value.
func hasDescriptor(value any) bool

type registration struct {
	value any
	next  *registration
}

var registry struct{ first *registration }

func Register(value any) {
	it := &registration{value: value}
	net.internal(it)
	net.internal(&registry)
	net.step("registers a type with gob")
	it.next, registry.first = registry.first, it
}

func marshal(value any) (*message, string) {
	net.internal(&registry)
	encoded, problem, panics := encode(value, registry.first)
	if panics {
		panic(problem)
	}
	return encoded, problem
}
