// RPC over HTTP on a Unix socket, and calls that are pending when a connection closes.
package main

import (
	"fmt"
	"net"
	"net/http"
	"net/rpc"
	"os"
	"strings"
)

type Tasks struct {
	started, proceed chan bool
}

func (t *Tasks) Next(worker int, task *string) error {
	*task = fmt.Sprint("map ", worker)
	return nil
}

func (t *Tasks) Slow(_ struct{}, _ *struct{}) error {
	t.started <- true
	<-t.proceed
	return nil
}

func main() {
	tasks := &Tasks{make(chan bool), make(chan bool)}
	rpc.Register(tasks)
	rpc.HandleHTTP()
	path := fmt.Sprint("/tmp/distlab-tasks-", os.Getpid())
	listener, _ := net.Listen("unix", path)
	served := make(chan error)
	go func() { served <- http.Serve(listener, nil) }()

	client, err := rpc.DialHTTP("unix", path)
	slow := client.Go("Tasks.Slow", struct{}{}, nil, nil)
	<-tasks.started
	var task string
	fmt.Println(err, client.Call("Tasks.Next", 1, &task), task)
	client.Close()
	fmt.Println(strings.ReplaceAll((<-slow.Done).Error.Error(), path, "PATH"))

	_, err = rpc.DialHTTPPath("unix", path, "/other")
	fmt.Println(strings.ReplaceAll(err.Error(), path, "PATH"))
	listener.Close()
	fmt.Println(strings.ReplaceAll((<-served).Error(), path, "PATH"))

	near, far := net.Pipe()
	go rpc.ServeConn(far)
	client = rpc.NewClient(near)
	slow = client.Go("Tasks.Slow", struct{}{}, nil, nil)
	<-tasks.started
	far.Close()
	fmt.Println((<-slow.Done).Error, client.Call("Tasks.Next", 2, &task))
}
