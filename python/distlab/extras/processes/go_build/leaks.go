// The optional check that no goroutine outlives a successful program.

package runtime

// The virtual time in which the other goroutines must end.
const distlabLeakGraceNS = 10 * 1000 * 1000 * 1000

// distlabCheckLeaks is called before the process exits.
func distlabCheckLeaks(status int) {
	if status != 0 || distlabFile.checksLeaks == 0 {
		return
	}
	own, deadline := getg(), nanotime()+distlabLeakGraceNS
	for ns := int64(1e6); distlabFirstLeak(own) != nil && nanotime() < deadline; ns *= 2 {
		timeSleep(min(ns, deadline-nanotime()))
	}
	if leak := distlabFirstLeak(own); leak != nil {
		file, line := funcline(findfunc(leak.gopc), leak.gopc-1)
		print("fatal error: goroutine leak: the goroutine started at ", file, ":", line, " has not ended\n")
		systemstack(func() { tracebackothers(own) })
		exit(2)
	}
}

// distlabFirstLeak returns the remaining goroutine with the first go statement, or nil.
func distlabFirstLeak(own *g) (first *g) {
	forEachG(func(gp *g) {
		if gp == own || gp.goid == 1 || gp.distlab.id == 0 || readgstatus(gp) == _Gdead {
			return
		}
		name := funcname(findfunc(gp.startpc))
		for _, permanent := range [...]string{"runtime.", "os/signal.", "unique."} {
			if distlabHasPrefix(name, permanent) {
				return
			}
		}
		if first == nil || gp.gopc < first.gopc {
			first = gp
		}
	})
	return first
}
