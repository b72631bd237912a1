// Run-time errors, and the refusal of what is not modelled.
package builtin

// The values of the panics that the runtime starts. Each holds the whole message. The exported types stand for
// pointers to Go's structs of these names.
type (
	errorString        string
	plainError         string
	boundsError        string
	TypeAssertionError string
	PanicNilError      string
)

func (e errorString) Error() string        { return string(e) }
func (e plainError) Error() string         { return string(e) }
func (e boundsError) Error() string        { return string(e) }
func (e TypeAssertionError) Error() string { return string(e) }
func (e PanicNilError) Error() string      { return string(e) }

func (e errorString) RuntimeError()        {}
func (e plainError) RuntimeError()         {}
func (e boundsError) RuntimeError()        {}
func (e TypeAssertionError) RuntimeError() {}
func (e PanicNilError) RuntimeError()      {}

// unsupported stops the simulation with the error "<what> is not supported", at the line of the program's
// own call.
func unsupported(what string)
