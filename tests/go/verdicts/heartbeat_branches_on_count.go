// The states never repeat, but the heartbeat cannot reach the channel.
package main

import (
	"fmt"
	"time"
)

func main() {
	go func() {
		for beats := 1; ; beats++ {
			time.Sleep(time.Second)
			if beats%10 == 0 {
				fmt.Println("alive")
			}
		}
	}()
	<-make(chan int)
}
