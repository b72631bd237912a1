// Seeded scheduling of goroutines. overlay.py adds this file to package runtime.
//
// The tracer runs one thread at a time, so a second P would add only system calls. The program gets one P, and this
// file interleaves its goroutines. The race detector does not instrument the runtime, and nothing here uses a timer,
// channel or sync lock, so the detector sees no new access and no new happens-before edge.

package runtime

import "unsafe"

const (
	// Work costs virtual time, so that timers fire in a busy program. The cost does not depend on the yield rate.
	// It is near the real cost, since a test that sends requests for five seconds does more work if work is cheaper.
	distlabPointCostNS      = 100
	distlabParkCostNS       = 4000
	distlabAllocationCostNS = 100
	distlabByteCostNS       = 3
	// A yield point pays for the work so far with a sleep in this range. The rest is free, as is work before a wait.
	distlabMinPaymentNS = 500 * 1000
	distlabMaxPaymentNS = 2000 * 1000
	// A stall lasts at most this long, and stalls take at most one part in distlabStallShare of the time.
	distlabMaxStallUS = 2000
	distlabStallShare = 50
	// A goroutine without yield points blocks all others, so its time slice is a tenth of the usual one.
	distlabTimeSliceNS = 1000 * 1000
	// An idle sysmon wakes this long after the next timer, and so sleeps through most timers. A system call wakes it.
	distlabSysmonLagNS = 20 * 1000 * 1000
)

// The tracer switches threads only at system calls and in spins, so the fields need no lock.
var distlab struct {
	random    uint64       // the state of SplitMix64
	period    uint32       // the mean number of yield points between two yields
	shuffles  bool         // whether the run queue is served in random order
	visits    [1024]uint16 // the recent visits of yield points, by a hash of the call site
	debtNS    uintptr      // the cost of work that is not yet paid
	rounds    uint32       // the number of rounds of the scheduler
	now       int64        // a recent reading of the clock
	nextStall int64        // the earliest time of the next stall
	procs     int          // the value of GOMAXPROCS that the program sees
	waiting   bool         // whether a thread is in distlabWaitForTimer
	woken     uint32       // the futex of that thread: 1 if the wait must end
}

// distlabInit chooses the kind of schedule. Some bugs need many switches, and others a long undisturbed run.
func distlabInit(procs int32) {
	distlab.random = bootstrapRand() // from AT_RANDOM, which follows the seed
	periods := [...]uint32{2, 4, 8, 32}
	distlab.period = periods[distlabBelow(uint32(len(periods)))]
	distlab.shuffles = distlabBelow(2) == 0
	distlab.procs = int(procs)
}

// distlabBelow returns a random integer from 0 to n-1.
func distlabBelow(n uint32) uint32 {
	distlab.random += 0x9e3779b97f4a7c15
	z := distlab.random
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return uint32((z >> 32) * uint64(n) >> 32)
}

// distlabSwapProcs replaces GOMAXPROCS. Worker pools and t.Parallel would be sequential if it returned 1.
func distlabSwapProcs(n int) int {
	previous := distlab.procs
	if n > 0 {
		distlab.procs = n
	}
	return previous
}

//go:linkname sync_distlabYield sync.distlabYield
func sync_distlabYield() { distlabYield() }

//go:linkname atomic_distlabYield sync/atomic.distlabYield
func atomic_distlabYield() { distlabYield() }

// distlabYield is a yield point: it may let other goroutines run, but only where Go could preempt this one.
func distlabYield() {
	gp := getg()
	if !mainStarted || gp != gp.m.curg || gp.m.p == 0 || !canPreemptM(gp.m) {
		return
	}
	if distlab.debtNS += distlabPointCostNS; distlab.debtNS >= distlabMinPaymentNS {
		ns := min(distlab.debtNS, distlabMaxPaymentNS)
		if raceenabled {
			ns *= 3 // the detector slows real work by more than this
		}
		distlab.debtNS = 0
		distlabPause(uint32(ns / 1000))
		return
	}
	// A hot call site yields less often. Otherwise most yields would be wasted in loops of libraries such as gob.
	visits := &distlab.visits[distlabCallSite()%uintptr(len(distlab.visits))]
	*visits = min(*visits+1, 1024)
	if distlabBelow(distlab.period*uint32(1+*visits/16)) != 0 {
		return
	}
	if distlabBelow(32) == 0 {
		distlabStall()
	}
	// Some yields last many turns, so that a whole chain of goroutines, such as an RPC, can overtake this one.
	turns := 1
	if distlabBelow(16) == 0 {
		turns = 2 << distlabBelow(6)
	}
	for ; turns > 0 && !runqempty(gp.m.p.ptr()); turns-- {
		goyield()
	}
}

// distlabChargeAllocation ignores the size of small objects, so that the length of a path does not change the run.
func distlabChargeAllocation(size uintptr) {
	if !mainStarted {
		return
	}
	distlab.debtNS += distlabAllocationCostNS + size&^1023*distlabByteCostNS
}

// distlabCallSite hashes enough return addresses to reach the caller of the patched function.
//
//go:noinline
func distlabCallSite() (hash uintptr) {
	for depth, fp := 0, getfp(); depth < 4 && fp != 0; depth++ {
		frame := (*[2]uintptr)(unsafe.Pointer(fp))
		fp, hash = frame[0], (hash+frame[1]-firstmoduledata.text)*0x9e3779b97f4a7c15
	}
	return hash >> 32
}

// distlabStall stops all goroutines briefly, as a busy machine does, so that timers can fire at a yield point.
func distlabStall() {
	if distlab.now < distlab.nextStall {
		return
	}
	us := 100 + distlabBelow(distlabMaxStallUS-100)
	distlab.nextStall = distlab.now + int64(us)*1000*distlabStallShare
	clear(distlab.visits[:])
	distlabPause(us)
}

// distlabPause lets virtual time pass, and then runs the timers that are due and the other goroutines.
func distlabPause(us uint32) {
	usleep(us)
	distlab.now = nanotime()
	Gosched()
}

// distlabSchedulerTime returns the time for a round of the scheduler. Readings cost both virtual and real time, so
// it is exact only if the scheduler may be about to sleep.
func distlabSchedulerTime(pp *p) int64 {
	if distlab.rounds++; distlab.rounds%64 == 0 || runqempty(pp) {
		distlab.now = nanotime()
	}
	return distlab.now
}

// distlabShuffle moves a random goroutine to the head of the run queue, from which no other P can steal.
func distlabShuffle(pp *p) {
	if count := pp.runqtail - pp.runqhead; distlab.shuffles && count > 1 {
		size := uint32(len(pp.runq))
		head, other := pp.runqhead%size, (pp.runqhead+distlabBelow(count))%size
		pp.runq[head], pp.runq[other] = pp.runq[other], pp.runq[head]
	}
}

// distlabSysmonSleep replaces the pause between two rounds of sysmon. It is left out if a longer sleep follows.
func distlabSysmonSleep(us uint32) {
	if debug.schedtrace > 0 || sched.npidle.Load() == 0 || timeSleepUntil() <= nanotime() {
		usleep(min(max(us, 100), distlabTimeSliceNS/1000))
	}
}

// distlabWaitForTimer replaces netpoll and returns true, unless a goroutine waits for a descriptor. It makes one
// cheap system call where epoll needs two expensive ones. Like epoll it is up to 1 ms late, so close timers race.
func distlabWaitForTimer(ns int64) bool {
	if ns != 0 {
		distlab.debtNS = 0
		clear(distlab.visits[:])
	}
	if ns < 0 || netpollAnyWaiters() {
		return false
	}
	if ns > 0 {
		distlab.waiting = true
		futexsleep(&distlab.woken, 0, min(ns, 1e15)+int64(distlabBelow(1e6)))
		distlab.waiting, distlab.woken = false, 0
	}
	return true
}

// distlabEndWait ends the present or next call of distlabWaitForTimer.
func distlabEndWait() {
	distlab.woken = 1
	if distlab.waiting {
		futexwakeup(&distlab.woken, 1)
	}
}
