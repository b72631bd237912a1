// Map. A write happens before the reads that observe it, and operations on different keys are unordered.

package sync

type Map struct {
	entries map[any]*entry // includes deleted keys, because a read can observe a deletion
	present []*entry
	used    bool
	root    footprint
}

type entry struct {
	key, value any
	position   int // the index in Map.present plus 1, or 0 if the key is deleted
	written    clock
}

// begin starts the step of an operation, and returns the key's entry or nil.
func (m *Map) begin(key any) *entry {
	// A section must not panic, so provoke the panics for a nil Map and an unhashable key before it.
	if m == nil {
		_ = m.entries
	}
	_ = map[any]bool{}[key]
	beginStep()
	if m.used {
		m.root.load()
	} else {
		m.used = true
		m.root.store()
	}
	return m.entries[key]
}

func (e *entry) read() (value any, ok bool) {
	if e == nil {
		return nil, false
	}
	e.written.acquire()
	return e.value, e.position > 0
}

func (m *Map) write(e *entry, key, value any) {
	if e == nil {
		if m.entries == nil {
			m.entries = map[any]*entry{}
		}
		e = &entry{key: key}
		m.entries[key] = e
	}
	if e.position == 0 {
		m.present = append(m.present, e)
		e.position = len(m.present)
	}
	e.value = value
	e.written.replace()
}

func (m *Map) remove(e *entry) {
	last := len(m.present) - 1
	moved := m.present[last]
	m.present[e.position-1], moved.position = moved, e.position
	m.present[last] = nil
	m.present = m.present[:last]
	e.value, e.position = nil, 0
	e.written.replace()
}

func (m *Map) Load(key any) (value any, ok bool) {
	value, ok = m.begin(key).read()
	endStep()
	return
}

func (m *Map) Store(key, value any) {
	m.write(m.begin(key), key, value)
	endStep()
}

func (m *Map) Swap(key, value any) (previous any, loaded bool) {
	e := m.begin(key)
	previous, loaded = e.read()
	m.write(e, key, value)
	endStep()
	return
}

func (m *Map) LoadOrStore(key, value any) (actual any, loaded bool) {
	e := m.begin(key)
	if actual, loaded = e.read(); !loaded {
		m.write(e, key, value)
		actual = value
	}
	endStep()
	return
}

func (m *Map) LoadAndDelete(key any) (value any, loaded bool) {
	e := m.begin(key)
	if value, loaded = e.read(); loaded {
		m.remove(e)
	}
	endStep()
	return
}

func (m *Map) Delete(key any) { m.LoadAndDelete(key) }

// beginIfEqual starts the step of an operation, and returns the key's entry if its value is old.
func (m *Map) beginIfEqual(key, old any) *entry {
	safe := isComparable(old)
	e := m.begin(key)
	value, ok := e.read()
	if ok && !safe {
		endStep()
		_ = value == old // panics unless the values differ before the part that is not comparable
		beginLocal()
		return nil
	}
	if !ok || value != old {
		return nil
	}
	return e
}

// isComparable reports whether comparing x with itself succeeds.
func isComparable(x any) (ok bool) {
	defer func() { recover() }()
	_ = x == x
	return true
}

func (m *Map) CompareAndSwap(key, old, new any) (swapped bool) {
	e := m.beginIfEqual(key, old)
	if e != nil {
		m.write(e, key, new)
	}
	endStep()
	return e != nil
}

func (m *Map) CompareAndDelete(key, old any) (deleted bool) {
	e := m.beginIfEqual(key, old)
	if e != nil {
		m.remove(e)
	}
	endStep()
	return e != nil
}

func (m *Map) Clear() {
	m.begin(nil)
	m.root.store()
	for len(m.present) > 0 {
		m.remove(m.present[0])
	}
	endStep()
}

// Range visits the keys that were present when it began, and skips those that have been deleted since. Go may also
// visit keys that are stored meanwhile. A run does not, and a search tries both.
func (m *Map) Range(f func(key, value any) bool) {
	m.begin(nil)
	// A map, because the order of the visits is as open as in a range statement.
	snapshot, known := map[int]*entry{}, map[*entry]bool{}
	for i, e := range m.present {
		snapshot[i], known[e] = e, true
	}
	endStep()
	limit := len(known) + maxNewKeys
	for _, e := range snapshot {
		if !m.visitNew(f, known, limit) || !e.visit(f) {
			return
		}
	}
	m.visitNew(f, known, limit)
}

// visit calls f unless the key is deleted, and reports whether the range continues.
func (e *entry) visit(f func(key, value any) bool) bool {
	beginStep()
	key := e.key
	value, ok := e.read()
	endStep()
	return !ok || f(key, value)
}

// maxNewKeys bounds the search of a range in which each visit stores another key. It equals
// MAX_KEYS_IN_ORDER, so that concurrent stores reach it no sooner than that limit.
const maxNewKeys = 6

// visitNew visits any of the entries that are not known yet, and reports whether the range continues.
func (m *Map) visitNew(f func(key, value any) bool, known map[*entry]bool, limit int) bool {
	for isExploring() {
		e := m.chooseNew(known)
		if e == nil {
			break
		}
		if len(known) == limit {
			omitNewKeys()
			break
		}
		if known[e] = true; !e.visit(f) {
			return false
		}
	}
	return true
}

// chooseNew makes a nondeterministic choice among nil and the present entries that are not known.
func (m *Map) chooseNew(known map[*entry]bool) *entry {
	choices := map[int]*entry{0: nil}
	beginStep()
	if len(m.entries) > len(known) {
		for _, e := range m.present {
			if !known[e] {
				choices[len(choices)] = e
			}
		}
	}
	endStep()
	for _, e := range choices {
		return e
	}
	return nil
}

// isExploring reports whether the program is under model checking.
func isExploring() bool

// omitNewKeys makes the search incomplete, because a range has reached maxNewKeys.
func omitNewKeys()
