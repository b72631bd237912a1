// Control of the scheduler, and facts about the simulated machine.

package runtime

const (
	GOOS     string = "linux"
	GOARCH   string = "amd64"
	Compiler        = "gc"
)

type Error interface {
	error
	RuntimeError()
}

func Gosched()
func Goexit()
func GOMAXPROCS(n int) int
func NumGoroutine() int

var cpus = GOMAXPROCS(0)

// NumCPU returns the number of processors with which the program started.
func NumCPU() int { return cpus }

// GC lets other goroutines run, as they do while the caller waits for a collection.
func GC() { Gosched() }

func KeepAlive(x any) {}

// LockOSThread and UnlockOSThread do nothing, because a program cannot observe which thread runs it.
func LockOSThread()   {}
func UnlockOSThread() {}
