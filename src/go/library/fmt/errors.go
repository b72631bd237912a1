// Errorf, and the errors that it returns for the verb %w.

package fmt

import "errors"

// wrapped returns the operand of each %w, in the order of the operands. A repeated operand is nil.
func wrapped(format string, a []any) []any

func Errorf(format string, a ...any) error {
	text := render(styleErrorf, format, a)
	operands := wrapped(format, a)
	if len(operands) == 0 {
		return errors.New(text)
	}
	if len(operands) == 1 {
		cause, _ := operands[0].(error)
		return &wrapError{text, cause}
	}
	var causes []error
	for _, operand := range operands {
		if cause, ok := operand.(error); ok {
			causes = append(causes, cause)
		}
	}
	return &wrapErrors{text, causes}
}

type wrapError struct {
	msg string
	err error
}

func (e *wrapError) Error() string { return e.msg }

func (e *wrapError) Unwrap() error { return e.err }

type wrapErrors struct {
	msg  string
	errs []error
}

func (e *wrapErrors) Error() string { return e.msg }

func (e *wrapErrors) Unwrap() []error { return e.errs }
