// Run-time errors, and the refusal of what is not modelled.
package builtin

// runtimeError is the value of a panic that the runtime starts. It holds the whole message.
type runtimeError string

func (e runtimeError) Error() string { return string(e) }

func (e runtimeError) RuntimeError() {}

// unsupported stops the simulation with the error "<what> is not supported", at the line of the program's
// own call.
func unsupported(what string)
