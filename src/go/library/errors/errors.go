// Creates errors, and searches the trees of errors that wrap others.

package errors

var ErrUnsupported = New("unsupported operation")

type errorString struct{ s string }

func (e *errorString) Error() string { return e.s }

func New(text string) error { return &errorString{text} }

type joinError struct{ errs []error }

func (e *joinError) Error() string {
	text := e.errs[0].Error()
	for _, err := range e.errs[1:] {
		text += "\n" + err.Error()
	}
	return text
}

func (e *joinError) Unwrap() []error { return e.errs }

func Join(errs ...error) error {
	var present []error
	for _, err := range errs {
		if err != nil {
			present = append(present, err)
		}
	}
	if present == nil {
		return nil
	}
	return &joinError{present}
}

func Unwrap(err error) error {
	if wrapper, ok := err.(interface{ Unwrap() error }); ok {
		return wrapper.Unwrap()
	}
	return nil
}

// search reports whether an error in the tree matches. It visits an error before those that it wraps.
func search(root error, matches func(error) bool) bool {
	for err := root; err != nil; err = Unwrap(err) {
		if matches(err) {
			return true
		}
		if parent, ok := err.(interface{ Unwrap() []error }); ok {
			for _, child := range parent.Unwrap() {
				if search(child, matches) {
					return true
				}
			}
		}
	}
	return false
}

// isComparable reports whether the dynamic type of value supports ==.
func isComparable(value any) bool

func Is(err, target error) bool {
	if target == nil {
		return err == nil
	}
	return search(err, func(err error) bool {
		if isComparable(target) && err == target {
			return true
		}
		custom, ok := err.(interface{ Is(error) bool })
		return ok && custom.Is(target)
	})
}

// targetFault returns the message with which As panics for this target, or "" if the target is valid.
func targetFault(target any) string

// assign stores the value of err in the variable that target points to, if its type allows that.
func assign(target any, err error) bool

func As(err error, target any) bool {
	if err == nil {
		return false
	}
	if fault := targetFault(target); fault != "" {
		panic(fault)
	}
	return search(err, func(err error) bool {
		if assign(target, err) {
			return true
		}
		custom, ok := err.(interface{ As(any) bool })
		return ok && custom.As(target)
	})
}

func AsType[E error](err error) (E, bool) {
	var target E
	found := As(err, &target)
	return target, found
}
