// The type and text of each panic of the library and the runtime.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type negativeReader struct{}

func (negativeReader) Read([]byte) (int, error) { return -1, nil }

type boastingWriter struct{}

func (boastingWriter) Write([]byte) (int, error) { return 100, nil }

func try(name string, f func()) {
	defer func() {
		value := recover()
		_, isRuntimeError := value.(runtime.Error)
		fmt.Printf("%s: %T %v %v\n", name, value, isRuntimeError, value)
	}()
	f()
}

func main() {
	z, m := 0, -1
	try("WaitGroup.Done", func() { new(sync.WaitGroup).Done() })
	try("NewTicker", func() { time.NewTicker(0) })
	try("Ticker.Reset", func() { time.NewTicker(1e9).Reset(0) })
	try("zero Ticker.Reset", func() { new(time.Ticker).Reset(1) })
	try("zero Timer.Stop", func() { new(time.Timer).Stop() })
	try("zero Timer.Reset", func() { new(time.Timer).Reset(1) })
	try("AfterFunc", func() { time.AfterFunc(time.Hour, nil).Stop() })
	try("Intn", func() { rand.Intn(z) })
	try("Perm", func() { rand.Perm(m) })
	try("nil", func() { panic(nil) })
	try("nil map", func() { var m map[int]int; m[1] = 1 })
	try("nil channel", func() { var c chan int; close(c) })
	try("second close", func() { c := make(chan int); close(c); close(c) })
	try("send", func() { c := make(chan int); close(c); c <- 1 })
	try("make channel", func() { _ = make(chan int, m) })
	try("make slice", func() { _ = make([]int, m) })
	try("division", func() { _ = 1 / z })
	try("index", func() { _ = []int{}[z] })
	try("slice", func() { _ = []int{}[:z+1] })
	try("conversion", func() { _ = [2]int([]int{}) })
	try("nil pointer", func() { var p *int; _ = *p })
	try("assert", func() { var i any = 1; _ = i.(string) })
	try("comparison", func() { var i any = []int{}; _ = i == i })
	try("hash", func() { var i any = []int{}; m := map[any]int{}; m[i] = 1 })
	try("Map.Load", func() { new(sync.Map).Load([]int{}) })
	try("Max", func() { slices.Max([]int{}) })
	try("Insert", func() { slices.Insert([]int{1}, 3, 1) })
	try("WithCancel", func() { context.WithCancel(nil) })
	try("As", func() { errors.As(io.EOF, nil) })
	try("Repeat", func() { strings.Repeat("a", m) })
	try("Buffer.ReadFrom", func() { new(bytes.Buffer).ReadFrom(negativeReader{}) })
	try("Buffer.WriteTo", func() { bytes.NewBufferString("a").WriteTo(boastingWriter{}) })
	try("bytes.Reader", func() { bytes.NewReader([]byte("a")).WriteTo(boastingWriter{}) })
	try("strings.Reader", func() { strings.NewReader("a").WriteTo(boastingWriter{}) })
	try("ReadByte", func() { bufio.NewReader(negativeReader{}).ReadByte() })
	try("short Read", func() { bufio.NewReader(negativeReader{}).Read(make([]byte, 1)) })
	try("long Read", func() { bufio.NewReader(negativeReader{}).Read(make([]byte, 5000)) })
	try("nil Pool", func() { var p *sync.Pool; p.Get() })
	try("nil Mutex", func() { var p *sync.Mutex; p.Lock() })
	try("Value.Store", func() { new(atomic.Value).Store(nil) })
}
