// fmt calls Error, String, GoString and Format, also of nested values, but not through unexported fields.
package main

import "fmt"

type role int

func (r role) String() string { return [...]string{"follower", "leader"}[r] }

func (r role) GoString() string { return "role!" }

type key string

func (k key) String() string { return "<" + string(k) + ">" }

type both struct{ n int }

func (b both) Error() string { return fmt.Sprint("error ", b.n) }

func (b both) String() string { return "string" }

type byPointer struct{ n int }

func (p *byPointer) String() string { return fmt.Sprint("pointer ", p.n) }

type inner struct{ Role role }

type outer struct {
	inner
	Shown  role
	hidden role
}

type notEmbedded struct{ inner inner }

type custom struct{}

func (custom) Format(f fmt.State, verb rune) {
	width, ok := f.Width()
	fmt.Fprint(f, fmt.FormatString(f, verb), " ", width, ok, f.Flag('+'))
}

type changes struct{ list []int }

func (c changes) String() string {
	c.list[0]++
	return "changed"
}

func main() {
	fmt.Println(role(1), []role{0, 1}, map[key]role{"b": 0, "a": 1}, both{1}, []error{both{2}, nil})
	fmt.Printf("%d %10v|%-10s|%q %x %.3s %#v %8v\n", role(1), role(1), role(1), role(1), role(1), role(1), role(1), []role{1})
	fmt.Println(byPointer{1}, &byPointer{2}, []*byPointer{{3}, nil}, []byPointer{{4}})
	fmt.Printf("%+v %v\n", outer{inner{1}, 1, 1}, notEmbedded{inner{1}})
	fmt.Printf("%v %t\n", role(2), role(1))
	fmt.Printf("%+6.2z %v\n", custom{}, []custom{{}})
	list := []int{0}
	fmt.Println(list, changes{list}, list)
}
