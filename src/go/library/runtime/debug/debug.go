// Settings of the garbage collector. They have no effect on the simulation.

package debug

import (
	"runtime"
	"sync/atomic"
)

var gcPercent int32 = 100

func SetGCPercent(percent int) int {
	if percent < 0 {
		percent = -1
	}
	return int(atomic.SwapInt32(&gcPercent, int32(percent)))
}

func FreeOSMemory() { runtime.GC() }
