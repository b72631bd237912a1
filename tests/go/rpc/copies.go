// Arguments and replies are copied by the rules of gob.
package main

import (
	"encoding/gob"
	"fmt"
	"log"
	"net"
	"net/rpc"
	"sync"
	"time"
)

type Entry struct {
	Term    int
	Command any
}

type Put struct{ Key string }
type Unknown struct{ Key string }

type State struct {
	Term    int
	Granted bool
	Name    string
	hidden  int
	Log     []Entry
	Votes   map[string]int
	Pair    [2]int
	Next    *State
	Count   *int
	Bytes   []byte
	Notify  chan int
	At      time.Time
}

type Narrow struct {
	Name string
	Term int8
	More float32
}

type Lower struct{ term int }
type Other struct{ Else int }
type Wrong struct{ Term string }
type Locked struct{ Mu sync.Mutex }

type Echo struct{}

func (Echo) State(in *State, out *State) error {
	*out = *in
	in.Term = -1
	return nil
}

func (Echo) Map(in map[Put][]int, out *map[Put][]int) error {
	for key, values := range in {
		(*out)[key] = append(values, len(values))
	}
	return nil
}

func (Echo) Slice(in []int, out *[]int) error { *out = append(*out, in...); return nil }
func (Echo) Small(in int8, out *int8) error   { *out = in; return nil }
func (Echo) Lower(in int, out *Lower) error   { return nil }

func connect() *rpc.Client {
	server := rpc.NewServer()
	server.Register(Echo{})
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	go server.Accept(listener)
	client, _ := rpc.Dial("tcp", listener.Addr().String())
	return client
}

func main() {
	log.SetFlags(0)
	gob.Register(Put{})
	client, zero, now := connect(), 0, time.Now()
	in := State{3, true, "a", 9, []Entry{{1, "x"}, {2, Put{"k"}}, {3, nil}, {4, []int{1}}}, map[string]int{"n": 1},
		[2]int{1, 2}, &State{Term: 4}, &zero, []byte("hi"), make(chan int), now}
	var out State
	fmt.Println(client.Call("Echo.State", &in, &out), in.Term, out.Term, out.hidden, out.Log, out.Votes, out.Pair)
	fmt.Println(out.Next.Term, out.Next != in.Next, out.Count, out.Bytes, out.Notify, out.At.Equal(now))
	out.Log[0].Term = 7
	fmt.Println(in.Log[0])

	// Zero values do not overwrite a reply that is reused.
	client.Call("Echo.State", State{Log: []Entry{{0, 5}}, Votes: map[string]int{"m": 0}}, &out)
	fmt.Println(out.Term, out.Granted, out.Name, out.Log, cap(out.Log), out.Votes, out.Pair, out.Next.Term)
	small := int8(5)
	fmt.Println(client.Call("Echo.Small", 0, &small), small)

	var narrow Narrow
	fmt.Println(client.Call("Echo.State", Narrow{"n", 2, 1.5}, &narrow), narrow)
	var lists map[Put][]int
	fmt.Println(client.Call("Echo.Map", map[Put][]int{{"a"}: {5}, {"b"}: nil}, &lists), lists)
	numbers := []int{1, 2, 3}
	fmt.Println(client.Call("Echo.Slice", []int{}, &numbers), numbers, cap(numbers))

	// The server cannot decode these, and the connection survives.
	for _, argument := range []any{5, Other{1}, Wrong{"x"}, struct{}{}} {
		fmt.Println(client.Call("Echo.State", argument, nil))
	}
	for _, argument := range []any{300, uint(1), "x", Entry{}, []string{"x"}, map[int]bool{}} {
		fmt.Println(client.Call("Echo.Small", argument, nil))
	}

	// The client cannot decode these, and shuts down.
	for _, reply := range []any{State{}, new(Other), new(Wrong), new(Narrow), new(Lower), (*State)(nil)} {
		fmt.Println(connect().Call("Echo.State", State{Term: 1000}, reply))
	}

	for _, argument := range []any{nil, Lower{}, &Locked{}, Entry{1, Unknown{}}, []*Put{nil}, []chan int{}} {
		fmt.Println(connect().Call("Echo.State", argument, nil))
	}
	fmt.Println(client.Call("Echo.Lower", 1, new(Lower)))
}
