// Package replicatedlog is a primary-backup log with one planted bug. See docs/extras/finding-a-flaky-test.md.
package replicatedlog

import "sync"

// A Primary orders commands, and copies them to its backups.
type Primary struct {
	mu    sync.Mutex
	log   []string
	links []Link
}

// Append returns the index of a new command, once all backups have it.
func (p *Primary) Append(command string) int {
	p.mu.Lock()
	p.log = append(p.log, command)
	p.mu.Unlock()
	log := p.snapshot()

	var wg sync.WaitGroup
	for _, link := range p.links {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for !link.Store(log) { // retransmit
			}
		}()
	}
	wg.Wait()
	return len(log) - 1
}

// snapshot returns the log so far. Entries never change, so it needs no copy.
func (p *Primary) snapshot() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log
}
