// Identities of goroutines and of their yield points, from which all random choices follow.
//
// A goroutine is the n-th with its function that its parent has started. A point is a goroutine's n-th visit of a call
// site. Neither depends on the order of other goroutines, so a switch keeps its meaning when others are removed.
// Sites are named by their functions and not by addresses, so that most seeds survive a new log statement.

package runtime

import "unsafe"

// distlabGoroutine is a field of each g.
type distlabGoroutine struct {
	id           uint64     // 0 for the runtime's own goroutines, which get no switches
	event        uint64     // the identity of the last yield point, or of a later entry into the run queue
	site         uint64     // the addresses of the last call site
	userDraws    uint64     // the number of values that math/rand has taken
	runtimeDraws uint64     // the same for maps, whose number depends on which goroutine fills a cache
	counts       [64]uint32 // the number of visits and of children, by a hash of the functions
}

type distlabSite struct {
	addresses uint64 // a hash of the return addresses
	functions uint64 // a hash of the names of their functions
	visits    uint32 // the number of visits that could have paused
	isTesting bool   // whether it is in the package testing
}

var (
	distlabRoot         distlabGoroutine  // the parent of the main goroutine and of those that timers start
	distlabSites        [2048]distlabSite // a cache
	distlabIsConcurrent bool              // whether the program has started a goroutine
	distlabIsInMain     bool              // whether its packages are initialized
)

// distlabHash returns the value of SplitMix64 at an index.
func distlabHash(seed, index uint64) uint64 {
	z := seed + (index+1)*0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// distlabBelow returns an integer from 0 to n-1. The values for different indexes are independent.
func distlabBelow(seed, index uint64, n uint32) uint32 {
	return uint32(distlabHash(seed, index) >> 32 * uint64(n) >> 32)
}

func distlabHashText(hash uint64, text string) uint64 {
	for index := 0; index < len(text); index++ {
		hash = (hash ^ uint64(text[index])) * 0x100000001b3
	}
	return distlabHash(hash, 0)
}

// distlabIdentify initializes a new goroutine.
func distlabIdentify(child, parent *g) {
	child.distlab = distlabGoroutine{}
	if !distlabIsTraced || isSystemGoroutine(child, true) {
		return
	}
	origin := &parent.distlab
	if origin.id == 0 {
		origin = &distlabRoot
	}
	name := funcname(findfunc(child.startpc))
	id := origin.next(distlabHashText(0, name)) | 1
	child.distlab.id, child.distlab.event, child.distlab.site = id, id, uint64(child.gopc)
	distlabIsConcurrent = distlabIsConcurrent || !distlabHasPrefix(name, "runtime.")
}

// next returns the identity of the next visit or child with these functions.
func (own *distlabGoroutine) next(functions uint64) uint64 {
	count := &own.counts[functions%uint64(len(own.counts))]
	*count++
	return distlabHash(own.id^functions, uint64(*count))
}

// visit returns the identity of a new yield point.
func (own *distlabGoroutine) visit(site *distlabSite) uint64 {
	own.event, own.site = own.next(site.functions), site.addresses
	return own.event
}

// nextEvent returns the identity of a choice between two yield points.
func (own *distlabGoroutine) nextEvent() uint64 {
	own.event = distlabHash(own.event, 0)
	return own.event
}

// runtimeRand replaces rand, which must not grow the stack.
//
//go:nosplit
func (own *distlabGoroutine) runtimeRand() uint64 {
	own.runtimeDraws++
	return distlabHash(own.id+1, own.runtimeDraws)
}

//go:linkname distlabUserRand
func distlabUserRand() uint64 {
	own := &getg().distlab
	if own.id == 0 {
		return rand()
	}
	own.userDraws++
	return distlabHash(own.id+2, own.userDraws)
}

// distlabSelect draws the order in which a select tries its cases.
func distlabSelect(n uint32) uint32 {
	if own := &getg().distlab; own.id != 0 {
		return distlabBelow(own.nextEvent(), 1, n)
	}
	return cheaprandn(n)
}

// distlabCallSite reads enough return addresses to reach the caller of the patched function.
//
//go:noinline
func distlabCallSite() *distlabSite {
	var callers [5]uintptr
	hash := uint64(0)
	for depth, fp := 0, getfp(); depth < len(callers) && fp != 0; depth++ {
		frame := (*[2]uintptr)(unsafe.Pointer(fp))
		fp, callers[depth] = frame[0], frame[1]
		hash = (hash + uint64(frame[1]-firstmoduledata.text)) * 0x9e3779b97f4a7c15
	}
	hash >>= 32
	site := &distlabSites[hash%uint64(len(distlabSites))]
	if site.addresses == hash {
		return site
	}
	*site = distlabSite{addresses: hash}
	for _, address := range callers {
		name := funcname(findfunc(address))
		site.functions = distlabHashText(site.functions, name)
		if !distlabHasPrefix(name, "runtime.") && !distlabHasPrefix(name, "sync") && name != "time.Sleep" {
			site.isTesting = distlabHasPrefix(name, "testing.")
			break
		}
	}
	return site
}

func distlabHasPrefix(text, prefix string) bool {
	return len(text) >= len(prefix) && text[:len(prefix)] == prefix
}
