package main

import "net/rpc"

type Secret struct{ n int }

func (s Secret) GobEncode() ([]byte, error) { return []byte{byte(s.n)}, nil }

func main() {
	client, _ := rpc.Dial("tcp", "localhost:1234")
	client.Call("Vault.Put", Secret{1}, nil)
}
