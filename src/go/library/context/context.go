// The Context interface, and the contexts that cannot be canceled themselves.
//
// Fields that never change are read between sync.beginLocal and sync.endStep, so that reading them is no step.

package context

import (
	"errors"
	"sync"
	"time"
)

type Context interface {
	Deadline() (deadline time.Time, ok bool)
	Done() <-chan struct{}
	Err() error
	Value(key any) any
}

var Canceled = errors.New("context canceled")

var DeadlineExceeded error = deadlineExceededError{}

type deadlineExceededError struct{}

func (deadlineExceededError) Error() string   { return "context deadline exceeded" }
func (deadlineExceededError) Timeout() bool   { return true }
func (deadlineExceededError) Temporary() bool { return true }

// typeName returns the name of the dynamic type of x.
func typeName(x any) string

func hasComparableType(x any) bool

func describe(x any) string {
	switch x := x.(type) {
	case nil:
		return "<nil>"
	case string:
		return x
	case interface{ String() string }:
		return x.String()
	}
	return typeName(x)
}

func checkParent(parent Context) {
	if parent == nil {
		panic("cannot create context from nil parent")
	}
}

// endless provides the methods of a context that is never canceled and has no values.
type endless struct{}

func (endless) Deadline() (deadline time.Time, ok bool) { return }
func (endless) Done() <-chan struct{}                   { return nil }
func (endless) Err() error                              { return nil }
func (endless) Value(key any) any                       { return nil }

type backgroundCtx struct{ endless }
type todoCtx struct{ endless }

func Background() Context { return backgroundCtx{} }
func TODO() Context       { return todoCtx{} }

func (backgroundCtx) String() string { return "context.Background" }
func (todoCtx) String() string       { return "context.TODO" }

type withoutCancelCtx struct {
	endless
	parent Context
}

func WithoutCancel(parent Context) Context {
	checkParent(parent)
	return withoutCancelCtx{parent: parent}
}

func (c withoutCancelCtx) String() string { return describe(c.parent) + ".WithoutCancel" }

func (c withoutCancelCtx) Value(key any) any {
	if _, private := key.(nearest); private {
		return nil
	}
	return c.parent.Value(key)
}

type valueCtx struct {
	above    Context
	key, val any
}

func WithValue(parent Context, key, val any) Context {
	checkParent(parent)
	if key == nil {
		panic("nil key")
	}
	if !hasComparableType(key) {
		panic("key is not comparable")
	}
	sync.beginLocal()
	c := &valueCtx{parent, key, val}
	sync.endStep()
	return c
}

func (c *valueCtx) fields() (parent Context, key, val any) {
	sync.beginLocal()
	parent, key, val = c.above, c.key, c.val
	sync.endStep()
	return
}

func (c *valueCtx) parent() Context {
	parent, _, _ := c.fields()
	return parent
}

func (c *valueCtx) Deadline() (time.Time, bool) { return c.parent().Deadline() }
func (c *valueCtx) Done() <-chan struct{}       { return c.parent().Done() }
func (c *valueCtx) Err() error                  { return c.parent().Err() }

func (c *valueCtx) Value(key any) any {
	parent, own, val := c.fields()
	if own == key {
		return val
	}
	return parent.Value(key)
}

func (c *valueCtx) String() string {
	parent, key, val := c.fields()
	return describe(parent) + ".WithValue(" + describe(key) + ", " + describe(val) + ")"
}
