// Records and filters switches, through a file that all Go processes of a run map. go_switches.py is the other side.
//
// Every run maps the file, and the rest needs no system call, allocation or reading of the clock. So a run is the same
// with and without recording.

package runtime

import "unsafe"

const (
	distlabPath        = "/distlab-switches\x00"
	distlabMaxSwitches = 1 << 20
	distlabKindMask    = 7 // the bits of a switch's identity that hold its kind
)

type distlabHeader struct {
	seed, maxPauseNS, checksLeaks, records, filters, keptCount, firstDescribed uint64 // the inputs
	processes, pauses, workNS, madeCount, textLength                           uint64
}

type distlabContents struct {
	distlabHeader
	kept [distlabMaxSwitches]uint64    // the sorted identities of the switches to make
	made [distlabMaxSwitches][2]uint64 // the identity and the call site of each switch
	text [1 << 20]byte                 // a line for each described switch, with a tab after each field
}

var (
	distlabFile      = &distlabOwnHeader
	distlabOwnHeader distlabHeader // for a program that runs outside of distlab run
	distlabLists     *distlabContents
)

func distlabAttach() {
	const readWrite, shared = 2, 1
	distlabOwnHeader.seed = bootstrapRand() // from AT_RANDOM, which follows the seed
	descriptor := open(unsafe.StringData(distlabPath), readWrite, 0)
	if descriptor < 0 {
		return
	}
	address, errno := mmap(nil, unsafe.Sizeof(*distlabLists), _PROT_READ|_PROT_WRITE, shared, descriptor, 0)
	closefd(descriptor)
	if errno == 0 {
		const noReadahead = 1
		madvise(address, unsafe.Sizeof(*distlabLists), noReadahead)
		distlabFile, distlabLists = (*distlabHeader)(address), (*distlabContents)(address)
	}
}

// distlabFilter returns the kind of switch to make: the drawn one, unless the file has a list.
func distlabFilter(event, drawn uint64) uint64 {
	if distlabFile.filters == 0 {
		return drawn
	}
	for low, high := uint64(0), distlabFile.keptCount; low < high; {
		middle := (low + high) / 2
		switch kept := distlabLists.kept[middle]; {
		case kept^event <= distlabKindMask:
			return kept & distlabKindMask
		case kept < event:
			low = middle + 1
		default:
			high = middle
		}
	}
	return distlabNone
}

// distlabRecord appends a switch of a goroutine, which is the current one or does not run.
func distlabRecord(gp *g, event, kind, ns uint64) {
	if distlabFile.records == 0 {
		return
	}
	index := distlabFile.madeCount
	if distlabFile.madeCount++; index >= distlabMaxSwitches {
		return
	}
	distlabLists.made[index] = [2]uint64{event&^distlabKindMask | kind, gp.distlab.site}
	if index >= distlabFile.firstDescribed || kind == distlabPause {
		systemstack(func() { distlabDescribe(gp, kind, ns) }) // the goroutine's own stack must not grow
	}
}

// distlabDescribe writes a switch with the stack of its goroutine. The last frame is the go statement.
func distlabDescribe(gp *g, kind, ns uint64) {
	mp := getg().m
	random, cache := mp.cheaprand, mp.pcvalueCache // the lookups change both
	distlabWriteNumber(kind)
	distlabWriteNumber(ns)
	distlabWriteNumber(gp.goid)
	if len(argslice) > 0 {
		distlabWrite(argslice[0])
	}
	distlabWrite("\t")
	var callers [48]uintptr
	count := 0
	if gp.sched.pc != gp.startpc {
		count = gcallers(gp, 0, callers[:len(callers)-1])
	}
	callers[count] = gp.gopc
	for _, address := range callers[:count+1] {
		if function := findfunc(address); function.valid() {
			unwinder, frame := newInlineUnwinder(function, address-1)
			file, line := unwinder.fileLine(frame)
			distlabWrite(unwinder.srcFunc(frame).name(), "\t", file, "\t")
			distlabWriteNumber(uint64(line))
		}
	}
	distlabWrite("\n")
	mp.cheaprand, mp.pcvalueCache = random, cache
}

func distlabWrite(texts ...string) {
	for _, text := range texts {
		distlabFile.textLength += uint64(copy(distlabLists.text[distlabFile.textLength:], text))
	}
}

func distlabWriteNumber(number uint64) {
	var buffer [20]byte
	digits := itoa(buffer[:], number)
	distlabWrite(*(*string)(unsafe.Pointer(&digits)), "\t")
}
