// Is, As and Unwrap on chains and trees of errors.
package main

import (
	"errors"
	"fmt"
)

type code struct{ n int }

func (c code) Error() string { return fmt.Sprint("code ", c.n) }

func (c code) Timeout() bool { return c.n == 408 }

type list []string

func (l list) Error() string { return "list" }

type wild struct{ cause error }

func (w *wild) Error() string { return "wild" }

func (w *wild) Is(target error) bool { return target == errors.ErrUnsupported }

func (w *wild) Unwrap() error { return w.cause }

func try(err error, target any) {
	defer func() { fmt.Println(recover()) }()
	errors.As(err, target)
}

func main() {
	a, b := errors.New("a"), errors.New("a")
	one, two := fmt.Errorf("%v: %w", a, b), fmt.Errorf("%[2]w %[1]w %[1]w", a, &wild{code{408}})
	fmt.Println(one, errors.Is(one, a), errors.Is(one, b), errors.Unwrap(one) == b, errors.Unwrap(two))
	fmt.Println(two, two.(interface{ Unwrap() []error }).Unwrap(), errors.Is(two, errors.ErrUnsupported), errors.Is(two, code{408}))
	joined := errors.Join(nil, list{}, two)
	fmt.Printf("%q %v %v %T %T %T\n", joined, errors.Join(nil), errors.Is(joined, list{}), a, one, two)
	var c code
	var w *wild
	var timeout interface{ Timeout() bool }
	fmt.Println(errors.As(joined, &c), c.n, errors.As(joined, &w), w.cause, errors.As(joined, &timeout), timeout.Timeout(), errors.As(one, &c))
	fmt.Println(fmt.Errorf("%w %w", 1, nil), errors.Is(nil, nil), errors.Is(a, nil), errors.Is(nil, a))
	fmt.Printf("%#v %d\n", a, a)
	try(a, nil)
	try(a, c)
	try(a, &wild{})
}
