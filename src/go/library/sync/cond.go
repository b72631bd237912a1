// Condition variables. As for Go's race detector, only the lock creates happens-before edges.

package sync

type Cond struct {
	L Locker

	self        *Cond // set on first use, to detect copies
	first, last *waiter
	checker     footprint
}

// A waiter is an entry in the FIFO queue of a Cond.
type waiter struct {
	signal chan struct{}
	next   *waiter
}

// park blocks until unpark is called with the same channel, unless that has already happened.
func (c *Cond) park(signal chan struct{})
func unpark(signal chan struct{})

func NewCond(l Locker) *Cond {
	beginLocal()
	cond := &Cond{L: l}
	endStep()
	return cond
}

// begin starts the step of an operation.
func (c *Cond) begin() {
	if c == nil {
		_ = c.L // panics
	}
	beginStep()
	if c.self == c {
		return
	}
	c.checker.store()
	if c.self == nil {
		c.self = c
	} else {
		endStep()
		panic("sync.Cond is copied")
	}
}

// Wait joins the queue before it unlocks, so it cannot miss a signal that is sent after the unlock.
func (c *Cond) Wait() {
	c.begin()
	lock, signal := c.L, make(chan struct{})
	w := &waiter{signal: signal}
	if c.last == nil {
		c.first = w
	} else {
		c.last.next = w
	}
	c.last = w
	endStep()
	lock.Unlock()
	c.park(signal)
	beginLocal()
	lock = c.L
	endStep()
	lock.Lock()
}

func (c *Cond) Signal() {
	c.begin()
	if c.first != nil {
		c.wakeFirst()
	}
	endStep()
}

func (c *Cond) Broadcast() {
	c.begin()
	for c.first != nil {
		c.wakeFirst()
	}
	endStep()
}

func (c *Cond) wakeFirst() {
	unpark(c.first.signal)
	c.first = c.first.next
	if c.first == nil {
		c.last = nil
	}
}
