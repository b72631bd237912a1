// Listeners, connections, deadlines and pipes, with their errors.
package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"
)

// show prints an error without the port numbers.
func show(err error) {
	fmt.Println(strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' {
			return -1
		}
		return r
	}, fmt.Sprint(err)))
}

func tcp() {
	listener, _ := net.Listen("tcp", "localhost:0")
	address := listener.Addr().String()
	fmt.Println(listener.Addr().Network(), listener.Addr().(*net.TCPAddr).Port > 0)
	_, err := net.Listen("tcp", address)
	show(err)

	client, _ := net.Dial("tcp", address)
	server, _ := listener.Accept()
	fmt.Println(client.LocalAddr().String() == server.RemoteAddr().String(), client.RemoteAddr().String() == address)
	fmt.Fprint(client, "ab")
	fmt.Fprint(client, "cde")
	time.Sleep(10 * time.Millisecond)
	buffer := make([]byte, 4)
	for range 2 {
		n, err := server.Read(buffer)
		fmt.Println(string(buffer[:n]), err)
	}

	server.SetReadDeadline(time.Now().Add(5 * time.Millisecond))
	_, err = server.Read(buffer)
	show(err)
	fmt.Println(err.(net.Error).Timeout(), errors.Is(err, os.ErrDeadlineExceeded))
	server.SetDeadline(time.Time{})

	client.Close()
	_, err = server.Read(buffer)
	fmt.Println(err == io.EOF)
	for range 2 {
		_, err = server.Write(buffer)
		show(err)
		time.Sleep(10 * time.Millisecond)
	}
	_, err = client.Read(buffer)
	show(err)
	show(client.Close())

	unaccepted, _ := net.Dial("tcp", address)
	listener.Close()
	_, err = unaccepted.Read(buffer)
	show(err)
	_, err = listener.Accept()
	show(err)
	fmt.Println(errors.Is(err, net.ErrClosed))
	show(listener.Close())
	_, err = net.Dial("tcp", address)
	show(err)
	for _, bad := range []string{"localhost", "127.0.0.1:70000", "a:b:1"} {
		_, err = net.Dial("tcp", bad)
		fmt.Println(err)
	}
}

func unix() {
	path := fmt.Sprint("/tmp/distlab-socket-", os.Getpid())
	show(os.Remove(path))
	listener, _ := net.Listen("unix", path)
	_, err := net.Listen("unix", path)
	show(err)
	client, _ := net.Dial("unix", path)
	server, _ := listener.Accept()
	server.Close()
	_, err = client.Write([]byte("x"))
	show(err)
	listener.Close()
	_, err = net.Dial("unix", path)
	show(err)
}

func pipe() {
	a, b := net.Pipe()
	done := make(chan string)
	go func() { done <- fmt.Sprint(a.Write([]byte("abcde"))) }()
	buffer := make([]byte, 2)
	fmt.Println(b.Read(buffer))
	fmt.Println(b.Read(buffer))
	b.Close()
	fmt.Println(<-done)
	fmt.Println(a.Read(buffer))
	fmt.Println(b.Read(buffer))
}

func main() {
	tcp()
	unix()
	pipe()
}
