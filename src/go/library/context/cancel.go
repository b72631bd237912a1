// Cancellation. Contexts form a tree, and canceling one takes a step for each context below it: parents
// before their children, and siblings from the oldest to the youngest.

package context

import (
	"sync"
	"time"
)

type CancelFunc func()
type CancelCauseFunc func(cause error)

type cancelCtx struct {
	above   Context
	ctxDone chan struct{} // reports call it ctx.Done()

	err, cause error
	changed    sync.clock // orders the changes of this context, as a mutex would

	owner          *cancelCtx // the context that lists this one as a child, if any
	first, last    *cancelCtx // the children
	previous, next *cancelCtx // the siblings

	timer    *time.Timer
	detach   func() bool // undoes the registration with a parent that has an AfterFunc method
	callback func()      // the function of AfterFunc, until it is started or stopped
}

// nearest is the key for which Value returns the nearest cancelCtx.
type nearest struct{}

func newCancelCtx(parent Context) *cancelCtx {
	checkParent(parent)
	sync.beginLocal()
	c := &cancelCtx{above: parent, ctxDone: make(chan struct{})}
	sync.endStep()
	return c
}

func WithCancel(parent Context) (ctx Context, cancel CancelFunc) {
	c := newCancelCtx(parent)
	c.follow(parent)
	return c, func() { c.cancel(Canceled, nil) }
}

func WithCancelCause(parent Context) (ctx Context, cancel CancelCauseFunc) {
	c := newCancelCtx(parent)
	c.follow(parent)
	return c, func(cause error) { c.cancel(Canceled, cause) }
}

func AfterFunc(ctx Context, f func()) (stop func() bool) {
	c := newCancelCtx(ctx)
	sync.beginLocal()
	c.callback = func() { f() }
	sync.endStep()
	c.follow(ctx)
	return func() bool {
		c.begin()
		stopped := c.callback != nil
		c.callback = nil
		sync.endStep()
		if stopped {
			c.cancel(Canceled, nil)
		}
		return stopped
	}
}

func Cause(c Context) error {
	err := c.Err()
	if err == nil {
		return nil
	}
	if own, ok := c.Value(nearest{}).(*cancelCtx); ok {
		own.begin()
		if own.cause != nil {
			err = own.cause
		}
		sync.endStep()
	}
	return err
}

func (c *cancelCtx) parent() Context {
	sync.beginLocal()
	parent := c.above
	sync.endStep()
	return parent
}

func (c *cancelCtx) Deadline() (time.Time, bool) { return c.parent().Deadline() }
func (c *cancelCtx) String() string              { return describe(c.parent()) + ".WithCancel" }

func (c *cancelCtx) Done() <-chan struct{} {
	sync.beginLocal()
	done := c.ctxDone
	sync.endStep()
	return done
}

func (c *cancelCtx) Err() error {
	sync.beginStep()
	err := c.err
	if err != nil {
		<-c.ctxDone // the cancellation happens before this call returns
	}
	sync.endStep()
	return err
}

func (c *cancelCtx) Value(key any) any {
	if _, private := key.(nearest); private {
		return c
	}
	return c.parent().Value(key)
}

// begin starts a step that changes c.
func (c *cancelCtx) begin() {
	sync.beginStep()
	c.changed.acquire()
	c.changed.release()
}

// follow arranges for c to be canceled when its parent is.
func (c *cancelCtx) follow(parent Context) {
	done := parent.Done()
	if done == nil {
		return
	}
	// A type of the program that embeds a context may have its own Done channel.
	if owner, ok := parent.Value(nearest{}).(*cancelCtx); ok && owner.Done() == done {
		if owner.adopt(c) {
			return
		}
	} else if c.watch(parent, done) {
		return
	}
	c.cancel(parent.Err(), Cause(parent))
}

// adopt appends a child, or returns false if c is already canceled.
func (c *cancelCtx) adopt(child *cancelCtx) bool {
	c.begin()
	live := c.err == nil
	if live {
		child.owner, child.previous = c, c.last
		if c.last == nil {
			c.first = child
		} else {
			c.last.next = child
		}
		c.last = child
	}
	sync.endStep()
	return live
}

// watch follows a parent that the program implements, or returns false if it is already canceled.
func (c *cancelCtx) watch(parent Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	default:
	}
	propagate := func() { c.cancel(parent.Err(), Cause(parent)) }
	if notifier, ok := parent.(interface{ AfterFunc(func()) func() bool }); ok {
		detach := notifier.AfterFunc(propagate)
		c.begin()
		if c.err == nil {
			c.detach = detach
		}
		sync.endStep()
		return true
	}
	go func() {
		select {
		case <-done:
			propagate()
		case <-c.Done():
		}
	}()
	return true
}

// cancel cancels c and its descendants. If another goroutine is already doing so, the caller helps, so that
// all of them are canceled when any call returns. A child leaves its owner's list only when that holds for it.
func (c *cancelCtx) cancel(err, cause error) {
	var detach func() bool
	for {
		c.begin()
		if c.err == nil {
			detach = c.finish(err, cause)
		}
		child := c.first
		if child == nil {
			break
		}
		err, cause = c.err, c.cause
		sync.endStep()
		child.cancel(err, cause)
	}
	if c.owner != nil {
		c.leave()
	}
	sync.endStep()
	if detach != nil {
		detach()
	}
}

// finish marks c as canceled, and returns its detach function.
func (c *cancelCtx) finish(err, cause error) (detach func() bool) {
	if cause == nil {
		cause = err
	}
	c.err, c.cause = err, cause
	close(c.ctxDone)
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.callback != nil {
		go c.callback()
	}
	detach = c.detach
	c.timer, c.callback, c.detach = nil, nil, nil
	return
}

// leave removes c from its owner's list of children.
func (c *cancelCtx) leave() {
	if c.previous == nil {
		c.owner.first = c.next
	} else {
		c.previous.next = c.next
	}
	if c.next == nil {
		c.owner.last = c.previous
	} else {
		c.next.previous = c.previous
	}
	c.owner.changed.acquire()
	c.owner.changed.release()
	c.owner, c.previous, c.next = nil, nil, nil
}
