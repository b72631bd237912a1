// A node that runs the task that a request names, each in a goroutine, and responds with its result as "id".
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"log"
	"os"
	"runtime"
	"sync"
	"time"
)

// An in-process call with a timeout, as the RPC package of a Raft lab makes it.
func call(n int) int {
	reply := make(chan int)
	go func() { reply <- n + 1 }()
	select {
	case n = <-reply:
	case <-time.After(time.Hour):
	}
	return n
}

// Returns the seconds that 5,000 calls take.
func calls() any {
	start, n := time.Now(), 0
	for range 5000 {
		n = call(n)
	}
	return time.Since(start).Seconds()
}

// Keeps the garbage collector busy.
func allocate() any {
	runtime.GOMAXPROCS(4)
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			var keep [][]byte
			for i := range 300 {
				keep = append(keep, make([]byte, 1000+(i*7919+w*31)%60000))
				if len(keep) > 10 {
					keep = keep[1:]
				}
				time.Sleep(time.Duration(i%3) * 100 * time.Microsecond)
			}
		})
	}
	wg.Wait()
	return "done"
}

// Returns a hash of the order and the times in which eight goroutines take a lock.
func contend() any {
	runtime.GOMAXPROCS(4)
	var wg sync.WaitGroup
	var mu sync.Mutex
	order := fnv.New32()
	for w := range 8 {
		wg.Go(func() {
			var log []string
			for i := range 300 {
				for j := range 10 {
					log = append(log, fmt.Sprint("entry ", w, i, j))
				}
				data, _ := json.Marshal(log[len(log)*9/10:])
				var copied []any
				json.Unmarshal(data, &copied)
				time.Sleep(time.Duration(i%3) * time.Millisecond)
				mu.Lock()
				fmt.Fprint(order, w, time.Now().UnixMicro())
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return order.Sum32()
}

var counter struct {
	sync.Mutex
	value int
}

// Returns the next id. If BUG is set, it logs without the lock.
func generate() any {
	counter.Lock()
	defer counter.Unlock()
	id := counter.value + 1
	if os.Getenv("BUG") != "" {
		counter.Unlock()
		log.Println("generated", id)
		counter.Lock()
	} else {
		log.Println("generated", id)
	}
	counter.value = id
	return id
}

var settings = []string{"Q", "USER"}

// Reads variables whose names are in code, in data, in a template, and computed.
func variables() any {
	values := os.Getenv("N") + os.Getenv("ELECTION_TIMEOUT") + os.ExpandEnv("${WAY}")
	for _, name := range settings {
		values += os.Getenv(name) + os.Getenv("RAFT_"+name)
	}
	return values
}

// Returns the statistics of the allocator and the address of a new object, after a use of the environment.
func heap() any {
	os.Getenv("N")
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return fmt.Sprint(stats.TotalAlloc, stats.BySize, new(byte))
}

func main() {
	tasks := map[string]func() any{
		"calls": calls, "allocate": allocate, "contend": contend, "generate": generate, "variables": variables,
		"heap": heap,
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var in struct {
			Src, Dest string
			Body      map[string]any
		}
		json.Unmarshal(lines.Bytes(), &in)
		go func() {
			kind := in.Body["type"].(string)
			body := map[string]any{"type": kind + "_ok", "in_reply_to": in.Body["msg_id"]}
			if kind != "init" {
				body["id"] = tasks[kind]()
			}
			json.NewEncoder(os.Stdout).Encode(map[string]any{"src": in.Dest, "dest": in.Src, "body": body})
		}()
	}
}
