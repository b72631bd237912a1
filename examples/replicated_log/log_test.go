package replicatedlog

import (
	"fmt"
	"sync"
	"testing"
)

func TestConcurrentAppends(t *testing.T) {
	links := []Link{{&Backup{}}, {&Backup{}}}
	primary := &Primary{links: links}
	var wg sync.WaitGroup
	for client := range 5 {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for request := range 3 {
				command := fmt.Sprintf("put %d %d", client, request)
				index := primary.Append(command)
				for _, link := range links {
					if stored := link.backup.Get(index); stored != command {
						t.Errorf("index %d holds %q, not %q", index, stored, command)
						return
					}
				}
			}
		}()
	}
	wg.Wait()
}
