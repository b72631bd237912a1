// Contexts that a timer cancels.

package context

import (
	"sync"
	"time"
)

type timerCtx struct {
	inner    *cancelCtx
	deadline time.Time
}

// startTime returns the nanoseconds since the program started. It returns 0 during the model checking of a
// program that never reads the clock, so that a timeout does not make states differ by their time.
func startTime() int64

func now() time.Time { return time.Time{sec: time.programStart, nsec: startTime(), monotonic: true} }

func WithTimeout(parent Context, timeout time.Duration) (Context, CancelFunc) {
	return WithTimeoutCause(parent, timeout, nil)
}

func WithTimeoutCause(parent Context, timeout time.Duration, cause error) (Context, CancelFunc) {
	return withTimer(parent, now().Add(timeout), timeout, cause)
}

func WithDeadline(parent Context, d time.Time) (Context, CancelFunc) {
	return WithDeadlineCause(parent, d, nil)
}

func WithDeadlineCause(parent Context, d time.Time, cause error) (Context, CancelFunc) {
	return withTimer(parent, d, time.Until(d), cause)
}

func withTimer(parent Context, deadline time.Time, timeout time.Duration, cause error) (Context, CancelFunc) {
	c := newCancelCtx(parent)
	sync.beginLocal()
	ctx := &timerCtx{c, deadline}
	expire := func() { c.cancel(DeadlineExceeded, cause) }
	sync.endStep()
	c.follow(parent)
	if timeout <= 0 {
		expire()
	} else {
		c.begin()
		if c.err == nil {
			c.timer = time.AfterFunc(timeout, expire)
		}
		sync.endStep()
	}
	return ctx, func() { c.cancel(Canceled, nil) }
}

func (t *timerCtx) fields() (c *cancelCtx, deadline time.Time) {
	sync.beginLocal()
	c, deadline = t.inner, t.deadline
	sync.endStep()
	return
}

func (t *timerCtx) base() *cancelCtx {
	sync.beginLocal()
	c := t.inner
	sync.endStep()
	return c
}

func (t *timerCtx) Done() <-chan struct{} { return t.base().Done() }
func (t *timerCtx) Err() error            { return t.base().Err() }
func (t *timerCtx) Value(key any) any     { return t.base().Value(key) }

func (t *timerCtx) Deadline() (time.Time, bool) {
	c, own := t.fields()
	if inherited, ok := c.Deadline(); ok && inherited.Before(own) {
		return inherited, true
	}
	time.now() // marks the program as one that reads the clock
	return own, true
}

func (t *timerCtx) String() string {
	c, own := t.fields()
	return describe(c.parent()) + ".WithDeadline(" + own.String() + " [" + own.Sub(now()).String() + "])"
}
