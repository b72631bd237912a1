// These tests pass in every schedule.
package schedules

import (
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func within(t *testing.T, limit time.Duration) {
	start := time.Now()
	t.Cleanup(func() {
		if elapsed := time.Since(start); elapsed > limit {
			t.Errorf("took %v of virtual time", elapsed)
		}
	})
}

func TestCorrectLocksWithCollections(t *testing.T) {
	var mu sync.RWMutex
	arrived, n := sync.NewCond(&mu), 0
	concurrently(300, func() { // more than a local run queue holds
		mu.Lock()
		defer mu.Unlock()
		if n++; n%100 == 0 {
			runtime.GC()
			arrived.Broadcast()
		}
		for n < 300 {
			arrived.Wait()
		}
	})
}

func TestCorrectCallsAreFast(t *testing.T) {
	within(t, 200*time.Millisecond)
	for range 5000 {
		response := make(chan int)
		go func() { response <- 1 }()
		<-response
	}
}

func TestCorrectBusyLoopsLetTimersFire(t *testing.T) {
	var mu sync.Mutex
	for name, step := range map[string]func(){
		"lock":    func() { mu.Lock(); mu.Unlock() },
		"clock":   func() { time.Now() },
		"gosched": runtime.Gosched,
		"go":      func() { concurrently(2, func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			within(t, 50*time.Millisecond)
			var fired int32
			time.AfterFunc(5*time.Millisecond, func() { atomic.StoreInt32(&fired, 1) })
			for atomic.LoadInt32(&fired) == 0 {
				step()
			}
		})
	}
}

func TestCorrectAtomicSpin(t *testing.T) {
	within(t, 50*time.Millisecond)
	var fired int32
	time.AfterFunc(5*time.Millisecond, func() { atomic.StoreInt32(&fired, 1) })
	for atomic.LoadInt32(&fired) == 0 {
	}
}

func TestCorrectBlockingCall(t *testing.T) {
	within(t, 50*time.Millisecond)
	var pipe [2]int
	syscall.Pipe(pipe[:])
	time.AfterFunc(5*time.Millisecond, func() { syscall.Write(pipe[1], []byte{1}) })
	syscall.Read(pipe[0], []byte{0})
	syscall.Nanosleep(&syscall.Timespec{Nsec: 5e6}, nil)
	time.Sleep(time.Millisecond) // another thread already waits for a later timer
}

func TestCorrectSocket(t *testing.T) {
	within(t, 50*time.Millisecond)
	listener, err := net.Listen("unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	syscall.Nanosleep(&syscall.Timespec{Nsec: 5e6}, nil) // another thread starts to wait without epoll
	go func() {
		server, _ := listener.Accept()
		server.Write([]byte("hello"))
		server.Close()
	}()
	client, _ := net.Dial("unix", listener.Addr().String())
	if text, _ := io.ReadAll(client); string(text) != "hello" {
		t.Fatalf("read %q", text)
	}
}
