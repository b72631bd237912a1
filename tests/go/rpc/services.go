// A line-based TCP server, and RPC with embedded, generic and interface types, timeouts and many callers.
package main

import (
	"bufio"
	"encoding/gob"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/rpc"
	"sort"
	"strings"
	"sync"
	"time"
)

type Err string
type Base struct{ ID int64 }
type Args struct {
	Base
	D    time.Duration
	At   time.Time
	Ptrs []*Base
	M    map[int]*Base
	MM   map[string]map[string]bool
	G    [][]byte
	S    Shape
	F    float32
	U    uint16
	E    Err
}
type Shape interface{ Area() int }
type Sq struct{ N int }

func (s *Sq) Area() int { return s.N * s.N }

type Inner struct{ n int }

func (i *Inner) Inc(d int, r *int) error { i.n += d; *r = i.n; return nil }

type Svc struct {
	sync.Mutex
	Inner
	seen map[int64]bool
}

func (s *Svc) Echo(a Args, r *Args) error { *r = a; return nil }
func (s *Svc) Slow(d time.Duration, r *string) error {
	time.Sleep(d)
	*r = d.String()
	return nil
}
func (s *Svc) Any(a *any, r *any) error        { *r = *a; return nil }
func (s *Svc) Arr(a [2]int, r *[2]int) error   { r[0], r[1] = a[1], a[0]; return nil }
func (s *Svc) Flag(a bool, r *bool) error      { *r = !a; return nil }
func (s *Svc) WithErr(a int, r *ErrReply) error { r.E = io.EOF; return nil }
func (s *Svc) EmptyErr(a int, r *int) error    { *r = 4; return fmt.Errorf("") }

type ErrReply struct{ E error }

type Store[T any] struct{ v T }

func (s *Store[T]) Swap(v T, old *T) error { *old, s.v = s.v, v; return nil }

func echo() {
	l, _ := net.Listen("tcp", "127.0.0.1:0")
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func(c net.Conn) {
				defer c.Close()
				s := bufio.NewScanner(c)
				for s.Scan() {
					fmt.Fprintln(c, strings.ToUpper(s.Text()))
				}
			}(c)
		}
	}()
	c, _ := net.DialTimeout("tcp", l.Addr().String(), time.Second)
	r := bufio.NewReader(c)
	for _, w := range []string{"a b", "ccc"} {
		io.WriteString(c, w+"\n")
		fmt.Print(r.ReadString('\n'))
	}
	c.Close()
	fmt.Println()
}

func main() {
	log.SetFlags(0)
	echo()
	gob.Register(&Sq{})
	s := rpc.NewServer()
	fmt.Println(s.Register(&Svc{}), s.RegisterName("Store", &Store[string]{"x"}))
	mux := http.NewServeMux()
	mux.Handle(rpc.DefaultRPCPath, s)
	l, _ := net.Listen("tcp", "127.0.0.1:0")
	go http.Serve(l, mux)
	c, err := rpc.DialHTTP("tcp", l.Addr().String())
	fmt.Println(err)
	var r Args
	fmt.Println(c.Call("Svc.Echo", Args{Base{4}, time.Second, time.Unix(5, 6), []*Base{{1}, {0}}, map[int]*Base{1: {2}},
		map[string]map[string]bool{"a": {"b": false}, "n": nil}, [][]byte{nil, {1}}, &Sq{3}, 1.1, 9, "no"}, &r))
	fmt.Println(r.ID, r.D, r.At.UnixNano(), *r.Ptrs[0], *r.Ptrs[1], *r.M[1], r.MM, r.MM["n"] == nil, r.G, r.G[0] == nil, r.S.Area(), r.F, r.U, r.E)
	c.Call("Svc.Echo", Args{At: time.Now()}, &r)
	fmt.Println(strings.Contains(r.At.String(), "m="), time.Since(r.At) < time.Second)
	var n int
	fmt.Println(c.Call("Svc.Inc", 2, &n), c.Call("Svc.Inc", int64(3), &n), n)
	var x, y any = "s", nil
	fmt.Println(c.Call("Svc.Any", &x, &y), y)
	fmt.Println(c.Call("Svc.Any", 5, &y), y)
	var arr [2]int
	fmt.Println(c.Call("Svc.Arr", [2]int{1, 2}, &arr), arr, c.Call("Svc.Arr", [3]int{}, &arr), c.Call("Svc.Arr", []int{}, &arr))
	b := true
	fmt.Println(c.Call("Svc.Flag", true, &b), b)
	var old string
	fmt.Println(c.Call("Store.Swap", "y", &old), old)
	fmt.Println(c.Call("Svc.EmptyErr", 1, &n), n)
	var pp *int
	fmt.Println(c.Call("Svc.Inc", 1, &pp), *pp)
	done := make(chan *rpc.Call, 3)
	for _, d := range []time.Duration{90, 10, 50} {
		c.Go("Svc.Slow", d*time.Millisecond, new(string), done)
	}
	var got []string
	for range 3 {
		got = append(got, *(<-done).Reply.(*string))
	}
	fmt.Println(got, sort.StringsAreSorted(got))
	select {
	case <-c.Go("Svc.Slow", time.Second, new(string), nil).Done:
	case <-time.After(20 * time.Millisecond):
		fmt.Println("timeout")
	}
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			var r Args
			c.Call("Svc.Echo", Args{U: uint16(i)}, &r)
			if int(r.U) != i {
				panic("mix")
			}
		})
	}
	wg.Wait()
	fmt.Println(c.Call("Svc.WithErr", 1, new(ErrReply)))
	func() {
		defer func() { fmt.Println(recover()) }()
		c.Go("a.b", 1, nil, make(chan *rpc.Call))
	}()
}
