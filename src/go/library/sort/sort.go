// Package sort sorts and searches slices and other collections.
package sort

import "builtin"

type Interface interface {
	Len() int
	Less(i, j int) bool
	Swap(i, j int)
}

// length returns the length of the slice in x, or -1 if x holds no slice.
func length(x any) int

// swap exchanges two elements of the slice in x.
func swap(x any, i, j int)

func Sort(data Interface)                                { Stable(data) }
func Stable(data Interface)                              { arrange(data.Len(), data.Less, data.Swap) }
func IsSorted(data Interface) bool                       { return isArranged(data.Len(), data.Less) }
func Slice(x any, less func(i, j int) bool)              { SliceStable(x, less) }
func SliceIsSorted(x any, less func(i, j int) bool) bool { return isArranged(sliceLength(x), less) }

func SliceStable(x any, less func(i, j int) bool) {
	arrange(sliceLength(x), less, func(i, j int) { swap(x, i, j) })
}

func sliceLength(x any) int {
	n := length(x)
	if n < 0 {
		builtin.unsupported("sorting a value that is not a slice")
	}
	return n
}

// arrange is a stable sort. Up to 12 elements it makes the same calls as Go's sorts, which insert. Beyond that,
// Go's unstable sort may put equal elements in another order.
func arrange(n int, less func(i, j int) bool, exchange func(i, j int)) {
	if n <= 12 {
		for next := 1; next < n; next++ {
			for at := next; at > 0 && less(at, at-1); at-- {
				exchange(at, at-1)
			}
		}
		return
	}
	source := sortedIndices(n, less)
	for start := range source {
		at := start
		for source[at] != start { // follow one cycle of the permutation
			from := source[at]
			exchange(at, from)
			source[at] = at
			at = from
		}
		source[at] = at
	}
}

// sortedIndices merge sorts the indices of n elements, which stay in place.
func sortedIndices(n int, less func(i, j int) bool) []int {
	runs, merged := make([]int, n), make([]int, n)
	for i := range runs {
		runs[i] = i
	}
	for width := 1; width < n; width *= 2 {
		for start := 0; start < n; start += 2 * width {
			middle, end := min(start+width, n), min(start+2*width, n)
			left, right := start, middle
			for to := start; to < end; to++ {
				if left == middle || right < end && less(runs[right], runs[left]) {
					merged[to] = runs[right]
					right++
				} else {
					merged[to] = runs[left]
					left++
				}
			}
		}
		runs, merged = merged, runs
	}
	return runs
}

func isArranged(n int, less func(i, j int) bool) bool {
	for n > 1 && !less(n-1, n-2) {
		n--
	}
	return n <= 1
}

type reverse struct{ Interface }

func Reverse(data Interface) Interface { return &reverse{data} }
func (r reverse) Less(i, j int) bool   { return r.Interface.Less(j, i) }

func Search(n int, f func(int) bool) int {
	low, high := 0, n
	for low < high {
		if middle := low + (high-low)/2; f(middle) {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low
}

func Find(n int, cmp func(int) int) (i int, found bool) {
	i = Search(n, func(at int) bool { return cmp(at) <= 0 })
	return i, i < n && cmp(i) == 0
}
