// Indivisible sections and explicit happens-before edges, from which library packages build their
// concurrent data structures.

package sync

// beginStep starts a section that lasts until endStep. The section is a single step: no other goroutine runs
// during it, and the race detector ignores its memory accesses. It must not block, panic, call the program's
// code, make a nondeterministic choice (such as a range over a map) or contain another section.
func beginStep()

// beginLocal starts a section that is not even a step. It suits code whose timing no goroutine can observe,
// such as reads of fields that never change.
func beginLocal()

func endStep()

// A clock carries happens-before edges: each release happens before every later acquire. Use it in a section.
type clock nativeMutex

func (c *clock) acquire()
func (c *clock) release()

// replace is like release, but discards the earlier releases.
func (c *clock) replace()

// A footprint stands for the words that Go's version of a type accesses atomically. Such an access races with a
// copy or an assignment of the whole value. Use it in a section.
type footprint nativeMutex

func (f *footprint) load()
func (f *footprint) store()
