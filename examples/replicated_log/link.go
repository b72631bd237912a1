package replicatedlog

import (
	"math/rand/v2"
	"time"
)

// A Link is an unreliable connection to a backup.
type Link struct{ backup *Backup }

// Store calls the backup, and returns false after a timeout if the request or the response is lost.
func (l Link) Store(log []string) bool {
	if transmit() {
		l.backup.Store(log)
		if transmit() {
			return true
		}
	}
	time.Sleep(100 * time.Millisecond)
	return false
}

// transmit delays a message, and returns whether it arrives.
func transmit() bool {
	time.Sleep(rand.N(20 * time.Millisecond))
	return rand.N(10) != 0
}
