// A server that accepts connections in a loop, and a client with synchronous and asynchronous calls.
package main

import (
	"errors"
	"fmt"
	"log"
	"net"
	"net/rpc"
)

type Calculator int
type Operands struct{ A, B int }
type Division struct{ Quotient, Remainder int }

func (*Calculator) Product(in *Operands, out *int) error {
	*out = in.A * in.B
	return nil
}

func (*Calculator) Divide(in Operands, out *Division) error {
	if in.B == 0 {
		return errors.New("divide by zero")
	}
	*out = Division{in.A / in.B, in.A % in.B}
	return nil
}

func (Calculator) Half(in float64, out *float64) error { *out = in / 2; return nil }
func (Calculator) Greet(in string, out *string) error  { *out = "hello, " + in; return nil }
func (Calculator) hidden(in int, out *int) error       { return nil }
func (Calculator) NoPointer(in int, out int) error     { return nil }
func (Calculator) Private(in secret, out *int) error   { return nil }

type secret struct{ A int }
type Empty struct{}
type ByPointer struct{}

func (*ByPointer) Get(in int, out *int) error { return nil }

func main() {
	log.SetFlags(0)
	fmt.Println(rpc.Register(new(Calculator)), rpc.RegisterName("a.b", Calculator(0)))
	fmt.Println(rpc.Register(new(Calculator)))
	rpc.Register(new(secret))
	rpc.Register(new(Empty))
	rpc.Register(ByPointer{})
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	go rpc.Accept(listener)

	client, err := rpc.Dial("tcp", listener.Addr().String())
	var product int
	fmt.Println(err, client.Call("Calculator.Product", Operands{7, 8}, &product), product)
	var division Division
	call := client.Go("Calculator.Divide", &Operands{17, 5}, &division, nil)
	fmt.Println(<-call.Done == call, call.Error, call.ServiceMethod, division)
	err = client.Call("Calculator.Divide", Operands{1, 0}, &division)
	fmt.Printf("%T %v %v\n", err, err, division)
	var half float64
	var greeting string
	fmt.Println(client.Call("a.b.Half", 5.0, &half), half, client.Call("a.b.Greet", "you", &greeting), greeting)
	fmt.Println(client.Call("Calculator.Half", 1.0, nil))
	for _, name := range []string{"Product", "Other.Product", "a.b.Product", "a.b.hidden", "a.b.NoPointer", "a.b.Private"} {
		fmt.Println(client.Call(name, 1, &product))
	}
	fmt.Println(client.Close(), client.Close())
	fmt.Println(client.Call("Calculator.Product", Operands{}, &product) == rpc.ErrShutdown)
}
