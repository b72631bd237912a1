package main

import "net/rpc"

func main() {
	rpc.Dial("tcp", "server.invalid:1234")
}
