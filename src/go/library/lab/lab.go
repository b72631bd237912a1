// Operations that take simulated time.

package lab

import "time"

// Work computes for d, and occupies a processor meanwhile.
func Work(d time.Duration)

// IO blocks the goroutine and its thread in a system call for d.
func IO(d time.Duration)

// Network waits for the network for d, without occupying a thread.
func Network(d time.Duration)
