// Seeded scheduling of goroutines. overlay.py adds this file to package runtime.
//
// The tracer runs one thread at a time, so a second P would add only system calls. The program gets one P, and this
// file interleaves its goroutines. The race detector does not instrument the runtime, and nothing here uses a
// channel or sync lock, so the detector sees no new access and no new happens-before edge.
//
// Each deviation from Go's own order is a switch, which has an identity (identities.go) and can be recorded or left
// out (recording.go).

package runtime

import _ "unsafe" // for go:linkname

const (
	// Work costs virtual time, so that timers fire in a busy program. The cost does not depend on the yield rate.
	// It is near the real cost, since a test that sends requests for five seconds does more work if work is cheaper.
	distlabPointCostNS      = 100
	distlabLookupCostNS     = 100
	distlabParkCostNS       = 4000
	distlabAllocationCostNS = 100
	distlabByteCostNS       = 3
	// Another process can end a wait for a descriptor at once. Time would stop in a loop of requests if that were free.
	distlabWakeCostNS = 100 * 1000
	// A yield point pays for the work so far with a sleep in this range. The rest is free, as is work before a sleep.
	distlabMinPaymentNS = 500 * 1000
	distlabMaxPaymentNS = 2000 * 1000
	// A stall lasts at most this long, and stalls take at most one part in distlabStallShare of the time.
	distlabMaxStallUS = 2000
	distlabStallShare = 50
	// A goroutine without yield points blocks all others, so its time slice is a tenth of the usual one.
	distlabTimeSliceNS = 1000 * 1000
	// An idle sysmon wakes this long after the next timer, and so sleeps through most timers. A system call wakes it.
	distlabSysmonLagNS = 20 * 1000 * 1000
	// A payment ends a turn. If shrinking has removed that switch this often, the turn ends anyway, as in Go.
	distlabPaymentsPerTurn = 20
	// An idle program wakes only at ticks, one near the start of each period. They absorb small shifts of the time.
	distlabTickPeriodNS = 700 * 1000
	distlabTickJitterNS = 300 * 1000
)

// The kinds of switches, as in go_switches.py. The length of a switch follows from its identity.
const (
	distlabNone    = iota
	distlabPreempt // the goroutine goes to the end of the run queue, once or many times
	distlabEndTurn // it goes to the global run queue
	distlabStall   // all goroutines stop briefly, so that timers can fire at a yield point
	distlabPause   // it stops while the others and the clock run
	distlabLate    // it becomes runnable, and does not run next
	distlabEarly   // it overtakes others in the run queue
)

// The tracer switches threads only at system calls and in spins, so the fields need no lock.
var distlab struct {
	seed        uint64       // differs between the processes of a run
	pausePeriod uint32       // the mean number of new call sites before the pause, or 0 for no pause
	payments    uint32       // the number of payments since one ended a turn
	period      uint32       // the mean number of yield points between two yields
	shuffles    bool         // whether the run queue is served in random order
	visits      [1024]uint16 // the recent visits of yield points, by a hash of the call site
	debtNS      uintptr      // the cost of work that is not yet paid
	rounds      uint32       // the number of rounds of the scheduler
	now         int64        // a recent reading of the clock
	nextStall   int64        // the earliest time of the next stall
	procs       int          // the value of GOMAXPROCS that the program sees
	waiting     bool         // whether a thread is in distlabWaitForTimer
	woken       uint32       // the futex of that thread: 1 if the wait must end
}

// distlabInit chooses the kind of schedule. Some bugs need many switches, and others a long undisturbed run.
func distlabInit(procs int32) {
	distlabAttach()
	distlabFile.processes++
	distlab.seed = distlabHash(distlabFile.seed, distlabFile.processes)
	distlabRoot.id = distlab.seed
	distlab.period = [...]uint32{2, 4, 8, 32}[distlabBelow(distlab.seed, 1, 4)]
	distlab.shuffles = distlabBelow(distlab.seed, 2, 2) == 0
	if distlabFile.maxPauseNS > 0 {
		distlab.pausePeriod = [8]uint32{3, 12, 100, 1000}[distlabBelow(distlabFile.seed, 0, 8)]
	}
	distlab.procs = int(procs)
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

// sync_distlabCharge adds the cost of a lookup that is no yield point. Encoding with gob would be almost free otherwise.
//
//go:linkname sync_distlabCharge sync.distlabCharge
func sync_distlabCharge() { distlab.debtNS += distlabLookupCostNS }

//go:linkname atomic_distlabYield sync/atomic.distlabYield
func atomic_distlabYield() { distlabYield() }

// distlabYield is a yield point: it may let other goroutines run, but only where Go could preempt this one.
func distlabYield() {
	gp := getg()
	if !mainStarted || gp != gp.m.curg || gp.m.p == 0 || !canPreemptM(gp.m) || gp.distlab.id == 0 {
		return
	}
	site := distlabCallSite()
	if site.isTesting {
		return // so that -v and t.Log change no schedule
	}
	point, kind := gp.distlab.visit(site), uint64(distlabNone)
	if distlab.debtNS += distlabPointCostNS; distlab.debtNS >= distlabMinPaymentNS {
		kind = distlabEndTurn
		distlabPay()
	} else {
		kind = distlabDraw(gp, site, point)
	}
	distlabSwitch(gp, point, distlabFilter(point, kind))
	if distlab.payments >= distlabPaymentsPerTurn {
		distlab.payments = 0
		Gosched()
	}
	gp.distlab.event = ^point // the same with and without a switch
}

// distlabPay lets the virtual time of the work so far pass.
func distlabPay() {
	ns := min(distlab.debtNS, distlabMaxPaymentNS)
	if raceenabled {
		ns *= 3 // the detector slows real work by more than this
	}
	distlab.debtNS = 0
	distlab.payments++
	distlabFile.workNS += uint64(ns)
	usleep(uint32(ns / 1000))
	distlab.now = nanotime()
}

// distlabDraw returns the kind of switch that the seed chooses at a yield point.
func distlabDraw(gp *g, site *distlabSite, point uint64) uint64 {
	// A hot call site yields less often. Otherwise most yields would be wasted in loops of libraries such as gob.
	visits := &distlab.visits[site.addresses%uint64(len(distlab.visits))]
	*visits = min(*visits+1, 1024)
	switch {
	case !distlabIsConcurrent && !distlabIsInMain:
		return distlabNone // a switch would only shift the time
	case distlabDrawPause(gp, site, point):
		return distlabPause
	case distlabBelow(point, 1, distlab.period*uint32(1+*visits/16)) != 0:
		return distlabNone
	case distlabBelow(point, 2, 32) == 0 && distlab.now >= distlab.nextStall:
		return distlabStall
	}
	return distlabPreempt
}

// distlabDrawPause returns whether the only pause of the run is here. It prefers the first visits of a call site.
func distlabDrawPause(gp *g, site *distlabSite, point uint64) bool {
	if distlab.pausePeriod == 0 || distlabFile.pauses > 0 || !distlabIsConcurrent || distlabInSynctest(gp) {
		return false
	}
	site.visits = min(site.visits+1, 1<<20)
	return distlabBelow(point, 3, distlab.pausePeriod*site.visits) == 0
}

// distlabSwitch makes a switch at a yield point.
func distlabSwitch(gp *g, point, kind uint64) {
	switch kind {
	case distlabPreempt:
		// Some yields last many turns, so that a whole chain of goroutines, such as an RPC, can overtake this one.
		turns := 1
		if distlabBelow(point, 4, 16) == 0 {
			turns = 2 << distlabBelow(point, 5, 6)
		}
		if !runqempty(gp.m.p.ptr()) {
			distlabRecord(gp, point, kind, 0)
		}
		for ; turns > 0 && !runqempty(gp.m.p.ptr()); turns-- {
			goyield()
		}
	case distlabEndTurn:
		distlabRecord(gp, point, kind, 0)
		distlab.payments = 0
		Gosched()
	case distlabStall:
		us := 100 + distlabBelow(point, 4, distlabMaxStallUS-100)
		distlabRecord(gp, point, kind, uint64(us)*1000)
		distlab.nextStall = distlab.now + int64(us)*1000*distlabStallShare
		clear(distlab.visits[:])
		usleep(us)
		distlab.now = nanotime()
		Gosched()
	case distlabPause:
		timeSleep(distlabBeginPause(gp, point))
	}
}

// distlabBeginPause returns the length of a pause, whose logarithm is about uniform from 1 ms to the limit.
func distlabBeginPause(gp *g, point uint64) int64 {
	limit, halvings := distlabFile.maxPauseNS, uint32(1)
	for limit>>halvings > 1e6 {
		halvings++
	}
	ns := limit >> distlabBelow(point, 4, halvings)
	ns = min(limit, max(1e6, ns-distlabHash(point, 5)%(ns/2+1)))
	distlabFile.pauses++
	distlabRecord(gp, point, distlabPause, ns)
	return int64(ns)
}

// distlabOversleep returns the length of a sleep, which a pause may extend.
func distlabOversleep(ns int64) int64 {
	gp := getg()
	if ns <= 0 || gp.distlab.id == 0 {
		return ns
	}
	site := distlabCallSite()
	point, kind := gp.distlab.visit(site), uint64(distlabNone)
	if distlabDrawPause(gp, site, point) {
		kind = distlabPause
	}
	if distlabFilter(point, kind) == distlabPause {
		return max(ns, ns+distlabBeginPause(gp, point)) // the sum may overflow
	}
	return ns
}

// distlabChargeAllocation ignores the size of small objects, so that the length of a path does not change the run.
func distlabChargeAllocation(size uintptr) {
	if !mainStarted {
		return
	}
	distlab.debtNS += distlabAllocationCostNS + size&^1023*distlabByteCostNS
}

// distlabSchedulerTime returns the time for a round of the scheduler. Readings cost both virtual and real time, so
// it is exact only if the scheduler may be about to sleep.
func distlabSchedulerTime(pp *p) int64 {
	if !distlabIsTraced {
		return 0
	}
	if distlab.rounds++; distlab.rounds%64 == 0 || runqempty(pp) {
		distlab.now = nanotime()
	}
	return distlab.now
}

// distlabIsLate returns whether a goroutine that Go would run next goes to the run queue instead.
func distlabIsLate(gp *g) bool {
	event := gp.distlab.nextEvent()
	if gp.distlab.id == 0 || distlabFilter(event, distlabLate*uint64(distlabBelow(event, 1, 2))) == distlabNone {
		return false
	}
	distlabRecord(gp, event, distlabLate, 0)
	return true
}

// distlabShuffle moves the goroutine at index last of the run queue to a random index from first on. No other P can
// steal from the queue.
func distlabShuffle(pp *p, first, last uint32) {
	if distlab.shuffles {
		first = pp.runqhead
	}
	size := uint32(len(pp.runq))
	gp := pp.runq[last%size].ptr()
	event := gp.distlab.nextEvent()
	overtaken := distlabBelow(event, 1, last-first+1)
	if gp.distlab.id == 0 || overtaken == 0 || distlabFilter(event, distlabEarly) == distlabNone {
		return
	}
	distlabRecord(gp, event, distlabEarly, 0)
	for ; overtaken > 0; overtaken, last = overtaken-1, last-1 {
		pp.runq[last%size] = pp.runq[(last-1)%size]
	}
	pp.runq[last%size].set(gp)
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
	if ns != 0 && netpollAnyWaiters() {
		distlab.debtNS += distlabWakeCostNS
		clear(distlab.visits[:])
	} else if ns != 0 {
		distlabFile.workNS += uint64(min(distlab.debtNS, distlabMaxPaymentNS))
		distlab.debtNS = 0
		clear(distlab.visits[:])
	}
	if ns < 0 || netpollAnyWaiters() {
		return false
	}
	if ns > 0 {
		distlab.waiting = true
		futexsleep(&distlab.woken, 0, min(ns, 1e15)+distlabUntilTick(uint64(sched.pollUntil.Load())))
		distlab.waiting, distlab.woken = false, 0
	}
	return true
}

// distlabUntilTick returns the time from a deadline to the next tick.
func distlabUntilTick(deadline uint64) int64 {
	for period := deadline / distlabTickPeriodNS; ; period++ {
		tick := period*distlabTickPeriodNS + uint64(distlabBelow(distlab.seed, period, distlabTickJitterNS))
		if tick >= deadline {
			return int64(tick - deadline)
		}
	}
}

// distlabEndWait ends the present or next call of distlabWaitForTimer.
func distlabEndWait() {
	distlab.woken = 1
	if distlab.waiting {
		futexwakeup(&distlab.woken, 1)
	}
}
