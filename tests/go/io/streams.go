// Copying and combining streams, and a pipe with each way of closing it.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
)

type letters struct{ rest string }

func (l *letters) Read(p []byte) (int, error) {
	if l.rest == "" {
		return 0, io.EOF
	}
	n := copy(p, l.rest[:1])
	l.rest = l.rest[n:]
	return n, nil
}

func main() {
	all, err := io.ReadAll(io.MultiReader(&letters{"ab"}, io.LimitReader(&letters{"cdef"}, 2)))
	fmt.Fprintln(os.Stderr, string(all), err)
	fmt.Println(io.ReadFull(&letters{"ab"}, make([]byte, 3)))
	fmt.Println(io.ReadFull(&letters{}, make([]byte, 3)))
	fmt.Println(io.CopyN(io.MultiWriter(os.Stdout, io.Discard), io.TeeReader(&letters{"xy"}, os.Stdout), 3))
	fmt.Println(io.WriteString(os.Stdout, "é"))

	r, w := io.Pipe()
	go func() {
		fmt.Fprint(w, "hello")
		w.CloseWithError(errors.New("broken"))
	}()
	fmt.Println(r.Read(make([]byte, 2)))
	all, err = io.ReadAll(r)
	fmt.Println(string(all), err)
	r.Close()
	fmt.Println(r.Read(all))
	r, w = io.Pipe()
	r.Close()
	fmt.Println(w.Write(all))
}
