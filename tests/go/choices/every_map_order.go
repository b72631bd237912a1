// A range can visit the keys in any order.
package main

func main() {
	order := ""
	for key := range map[string]bool{"a": true, "b": true, "c": true, "d": true} {
		order += key
	}
	if order == "cadb" {
		select {}
	}
}
