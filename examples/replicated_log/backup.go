package replicatedlog

import "sync"

// A Backup holds a prefix of the primary's log.
type Backup struct {
	mu  sync.Mutex
	log []string
}

// Store extends the log. Requests may be duplicated or reordered.
func (b *Backup) Store(log []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(log) > len(b.log) {
		b.log = append(b.log, log[len(b.log):]...)
	}
}

// Get returns the command at an index.
func (b *Backup) Get(index int) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log[index]
}
