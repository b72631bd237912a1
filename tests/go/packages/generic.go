// Packages cmp, maps and slices on edge cases and on seeded random input.
package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
)

func try(f func()) {
	defer func() { fmt.Println("panic:", recover()) }()
	f()
}

func examples() {
	floats := []float64{2, math.NaN(), -1}
	fmt.Println(slices.Max(floats), cmp.Compare(floats[1], floats[2]), cmp.Less("a", "b"), cmp.Or("", "x", "y"))
	slices.Sort(floats)
	fmt.Println(floats, slices.Clone([]int(nil)) == nil, maps.Clone(map[int]int(nil)) == nil)
	try(func() { slices.Min([]int{}) })
	try(func() { _ = slices.Delete(floats, 2, 4) })
	try(func() { _ = slices.Insert(floats, 4, 0) })
	terms := map[string]int{"a": 1, "b": 2}
	odd := maps.Clone(terms)
	maps.DeleteFunc(odd, func(_ string, term int) bool { return term%2 == 0 })
	fmt.Println(odd, maps.Equal(odd, terms))
	maps.Copy(odd, terms)
	fmt.Println(odd, maps.Equal(odd, terms))
}

func numbers(most int) []int {
	s := make([]int, below(most+1), most+below(4))
	for i := range s {
		s[i] = 1 + below(5)
	}
	return s
}

func round() {
	s, t := numbers(8), numbers(3)
	byHalf := func(a, b int) int { return a/2 - b/2 }
	record("search", slices.Index(s, 2), slices.Contains(s, 3), slices.Equal(s, t), slices.Compare(s, t), slices.IsSorted(t))
	if len(s) > 0 {
		record("extremes", slices.Min(s), slices.Max(s), slices.MinFunc(s, byHalf), slices.MaxFunc(s, byHalf))
	}
	record("copies", slices.Concat(s, t), slices.Repeat(t, 2), cap(slices.Clip(s)), cap(slices.Grow(s, 9)))
	j := below(len(s) + 1)
	i := below(j + 1)
	var edited []int
	switch below(6) {
	case 0:
		edited = slices.Insert(s, i, t...)
	case 1:
		edited = slices.Delete(s, i, j)
	case 2:
		edited = slices.Replace(s, i, j, s[:min(len(s), len(t))]...)
	case 3:
		edited = slices.Compact(s)
	case 4:
		edited = slices.DeleteFunc(s, func(n int) bool { return n < 3 })
	case 5:
		slices.Reverse(s)
	}
	record("edit", edited, cap(edited), s[:cap(s)])
	long := numbers(40)
	slices.SortFunc(s, byHalf)
	slices.SortStableFunc(long, byHalf)
	record("sort", s, long, fmt.Sprint(slices.BinarySearchFunc(long, 3, byHalf)))
	slices.Sort(long)
	record("sort", long, fmt.Sprint(slices.BinarySearch(long, 3)))
}

const rounds = 30

var (
	seed    uint64 = 1
	names   []string
	digests = map[string]uint32{}
)

func random() uint64 {
	seed = seed*6364136223846793005 + 1442695040888963407
	return seed ^ seed>>29
}

func below(n int) int { return int(random()>>33) % n }

// record adds results to the digest of a group. Print the line to find the input at which a digest goes wrong.
func record(name string, results ...any) {
	line := fmt.Sprintf("%v", results)
	digest, known := digests[name]
	if !known {
		names = append(names, name)
	}
	for i := range len(line) {
		digest = digest*31 + uint32(line[i])
	}
	digests[name] = digest
}

func main() {
	examples()
	for range rounds {
		round()
	}
	for _, name := range names {
		fmt.Println(name, digests[name])
	}
}
