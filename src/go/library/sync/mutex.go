// Mutexes, wait groups and Once. Their methods without a body are single instructions.

package sync

type Locker interface {
	Lock()
	Unlock()
}

type Mutex nativeMutex

func (m *Mutex) Lock()
func (m *Mutex) Unlock()
func (m *Mutex) TryLock() bool

type RWMutex nativeRWMutex

func (rw *RWMutex) Lock()
func (rw *RWMutex) Unlock()
func (rw *RWMutex) TryLock() bool
func (rw *RWMutex) RLock()
func (rw *RWMutex) RUnlock()
func (rw *RWMutex) TryRLock() bool

func (rw *RWMutex) RLocker() Locker { return (*rlocker)(rw) }

type rlocker RWMutex

func (r *rlocker) Lock()   { (*RWMutex)(r).RLock() }
func (r *rlocker) Unlock() { (*RWMutex)(r).RUnlock() }

type WaitGroup nativeWaitGroup

func (wg *WaitGroup) Add(delta int)
func (wg *WaitGroup) Wait()

func (wg *WaitGroup) Done() { wg.Add(-1) }

func (wg *WaitGroup) Go(f func()) {
	wg.Add(1)
	go wg.run(f)
}

// run counts f as done if it returns or calls Goexit. A panic must end the program before Wait returns.
func (wg *WaitGroup) run(f func()) {
	defer func() {
		if failure := recover(); failure != nil {
			panic(failure)
		}
		wg.Add(-1)
	}()
	f()
}

type Once nativeOnce

// begin reports whether the caller must run the function, and blocks while another goroutine runs it.
func (o *Once) begin() bool
func (o *Once) end()

func (o *Once) Do(f func()) {
	if o.begin() {
		defer o.end()
		f()
	}
}

func OnceFunc(f func()) func() {
	var once Once
	var returned bool
	var failure any
	first := func() {
		defer func() {
			if !returned {
				failure = recover()
				panic(failure)
			}
		}()
		f()
		returned = true
	}
	return func() {
		once.Do(first)
		beginLocal()
		ok, value := returned, failure
		endStep()
		if !ok {
			panic(value)
		}
	}
}
