// Tells whether the program runs under distlab. Elsewhere it uses all cores and has no yields, like a usual build.

package runtime

var distlabIsTraced bool

// distlabDetectTracer relies on virtual process ids, which lie above the kernel's limit.
func distlabDetectTracer() {
	distlabIsTraced = getpid() > 1<<22
}
