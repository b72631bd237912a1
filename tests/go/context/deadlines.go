// The earliest deadline cancels a context.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

func main() {
	short, cancel := context.WithTimeoutCause(context.Background(), 50*time.Millisecond, errors.New("too slow"))
	defer cancel()
	long, cancel := context.WithTimeout(short, time.Hour)
	defer cancel()
	first, _ := short.Deadline()
	second, ok := long.Deadline()
	fmt.Println(first.Equal(second), ok, time.Until(first) <= 50*time.Millisecond)
	<-long.Done()
	fmt.Println(long.Err(), context.Cause(long), !time.Now().Before(first))
	fmt.Println(long.Err().(interface{ Timeout() bool }).Timeout(), long.Err() == context.DeadlineExceeded)

	past, cancel := context.WithDeadline(context.Background(), time.Now().Add(-time.Second))
	cancel()
	early, cancel := context.WithTimeout(context.Background(), time.Hour)
	cancel()
	fmt.Println(past.Err(), early.Err())
	fmt.Println(context.Background().Deadline())
}
