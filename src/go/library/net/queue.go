// Queues, which stand in for the kernel's socket buffers, and the primitives that they are built from.
//
// The state of the network is internal: accessing it is no step, and the race detector ignores it. Each
// operation instead takes one explicit step, in step or wait. A goroutine can be preempted only at a call or
// a loop, so a test and the updates that depend on it have neither between them.

package net

// internal exempts the struct that p points to from steps and race detection.
func internal(p any)

// step lets other goroutines run first. Replays show the action.
func step(action string)

// wait blocks until *ready is true, and then takes a step unless *quiet is true; quiet may be nil. If network
// is set, the wait reason is "IO wait".
func wait(on chan struct{}, ready *bool, network bool, quiet *bool)

// wake makes the goroutines that wait on the channel test their condition again.
func wake(on chan struct{})

// release makes the caller's earlier accesses happen before every later acquire of the channel.
func release(on chan struct{})

func acquire(on chan struct{})

type item struct {
	value any
	next  *item
}

// A queue is an unbounded FIFO queue. Its channel carries no values; it identifies waiters and holds a clock.
type queue struct {
	socket      chan struct{}
	first, last *item
	ended       bool // nothing more will be added
	expired     bool // the deadline has passed
	ready       bool // one of the three conditions above holds
	quiet       bool // no goroutine can observe when the reader notices the end
}

func newQueue() *queue {
	q := &queue{socket: make(chan struct{})}
	internal(q)
	return q
}

// push appends a value. It returns false if the queue has ended.
func (q *queue) push(value any) bool {
	it := &item{value: value}
	internal(it)
	if q.ended {
		return false
	}
	if q.first == nil {
		q.first = it
	} else {
		q.last.next = it
	}
	q.last, q.ready = it, true
	wake(q.socket)
	return true
}

// unread puts a value back at the front.
func (q *queue) unread(value any) {
	it := &item{value: value}
	internal(it)
	if q.first == nil {
		q.last = it
	}
	it.next = q.first
	q.first, q.ready = it, true
	wake(q.socket)
}

// pop waits for a value. It returns nil if the deadline has passed, or if the queue has ended and is empty.
func (q *queue) pop(network bool) any {
	for {
		wait(q.socket, &q.ready, network, &q.quiet)
		it := q.first
		if q.expired || it == nil && q.ended {
			return nil
		}
		if it != nil {
			q.first = it.next
			if q.first == nil {
				q.last, q.ready = nil, q.ended
			}
			return it.value
		}
	}
}

func (q *queue) end() {
	q.ended, q.ready = true, true
	wake(q.socket)
}

// discard ends the queue, empties it, and returns the first of the items that it held.
func (q *queue) discard() *item {
	first := q.first
	q.first, q.last, q.ended, q.ready = nil, nil, true, true
	wake(q.socket)
	return first
}

func (q *queue) setExpired(expired bool) {
	q.expired = expired
	q.ready = expired || q.ended || q.first != nil
	wake(q.socket)
}
