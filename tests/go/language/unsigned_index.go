// An unsigned index that has wrapped around is reported with its value, not as a negative number.
package main

import "fmt"

func try(f func()) {
	defer func() { fmt.Println(recover()) }()
	f()
}

func main() {
	entries, terms := []string{"put"}, [2]int{7}
	for _, next := range []uint64{1, 0} {
		try(func() { fmt.Println(entries[next-1]) })
		try(func() { terms[next-1]++ })
		try(func() { fmt.Println("log"[next-1]) })
	}
}
