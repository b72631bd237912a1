// Packages sort, container/heap, container/list and hash/fnv on seeded random input.
package main

import (
	"container/heap"
	"container/list"
	"fmt"
	"hash"
	"hash/fnv"
	"math"
	"sort"
)

type entry struct{ key, id int }
type queue []entry

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].key < q[j].key }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)        { *q = append(*q, x.(entry)) }

func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

func entries(most int) (q queue) {
	for id := range below(most + 1) {
		q = append(q, entry{below(6), id})
	}
	return q
}

func examples() {
	q := queue{{2, 0}, {1, 1}}
	first := &q[0]
	sort.Slice(q, q.Less)
	floats, words := []float64{2, math.NaN(), -1}, []string{"b", "", "B"}
	sort.Float64s(floats)
	sort.Slice(words, func(i, j int) bool { return words[i] < words[j] })
	fmt.Println(*first, floats, words, sort.SearchStrings(words, "a"), sort.StringsAreSorted(words))
	for _, h := range []hash.Hash{fnv.New32(), fnv.New32a(), fnv.New64(), fnv.New64a()} {
		fmt.Fprint(h, "key")
		fmt.Printf("%x %d\n", h.Sum(nil), h.Size())
	}
}

func round() {
	short, long := entries(12), entries(50)
	sort.Sort(sort.Reverse(short))
	record("Sort", short, sort.IsSorted(short))
	var keys []int
	for _, e := range long {
		keys = append(keys, e.key)
	}
	sort.Ints(keys)
	sort.SliceStable(long, long.Less)
	record("Stable", keys, long, sort.SliceIsSorted(long, long.Less), sort.SearchInts(keys, 3), fmt.Sprint(sort.Find(len(keys), func(i int) int { return 2 - keys[i] })))

	q := entries(20)
	heap.Init(&q)
	for id := range 5 {
		heap.Push(&q, entry{below(6), -id})
		heap.Push(&q, entry{below(6), -id})
		changed := below(len(q))
		q[changed].key = below(6)
		heap.Fix(&q, changed)
		record("heap", heap.Pop(&q), heap.Remove(&q, below(len(q))), q)
	}
	editList()
}

func editList() {
	var l list.List
	all := []*list.Element{l.PushBack(0), list.New().PushBack(-1)}
	for value := range 12 {
		e, mark := all[below(len(all))], all[below(len(all))]
		switch below(8) {
		case 0:
			all = append(all, l.PushFront(value), l.PushBack(value))
		case 1:
			record("list", l.InsertBefore(value, mark) == nil, l.InsertAfter(-value, e) == nil)
		case 2:
			record("list", l.Remove(e), e.Next() == nil)
		case 3:
			l.MoveToFront(e)
			l.MoveToBack(mark)
		case 4:
			l.MoveBefore(e, mark)
		case 5:
			l.MoveAfter(e, mark)
		case 6:
			l.PushBackList(&l)
		case 7:
			l.PushFrontList(&l)
		}
	}
	for e, back := l.Front(), l.Back(); e != nil; e, back = e.Next(), back.Prev() {
		record("list", e.Value, back.Value, l.Len())
	}
}

const rounds = 15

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
