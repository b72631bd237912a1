// Package slices works on slices of any type. This file compares, searches and sorts.
package slices

import (
	"cmp"
	"sort"
)

func Contains[S ~[]E, E comparable](s S, v E) bool         { return Index(s, v) >= 0 }
func ContainsFunc[S ~[]E, E any](s S, f func(E) bool) bool { return IndexFunc(s, f) >= 0 }
func Index[S ~[]E, E comparable](s S, v E) int             { return IndexFunc(s, func(e E) bool { return e == v }) }

func IndexFunc[S ~[]E, E any](s S, f func(E) bool) int {
	for i, e := range s {
		if f(e) {
			return i
		}
	}
	return -1
}

func Equal[S ~[]E, E comparable](s1, s2 S) bool {
	return EqualFunc(s1, s2, func(a, b E) bool { return a == b })
}

func EqualFunc[S1 ~[]E1, S2 ~[]E2, E1, E2 any](s1 S1, s2 S2, eq func(E1, E2) bool) bool {
	equal := len(s1) == len(s2)
	for i := 0; equal && i < len(s1); i++ {
		equal = eq(s1[i], s2[i])
	}
	return equal
}

func Compare[S ~[]E, E cmp.Ordered](s1, s2 S) int { return CompareFunc(s1, s2, cmp.Compare[E]) }

func CompareFunc[S1 ~[]E1, S2 ~[]E2, E1, E2 any](s1 S1, s2 S2, compare func(E1, E2) int) int {
	for i := range min(len(s1), len(s2)) {
		if order := compare(s1[i], s2[i]); order != 0 {
			return order
		}
	}
	return cmp.Compare(len(s1), len(s2))
}

func Sort[S ~[]E, E cmp.Ordered](x S)                       { SortStableFunc(x, cmp.Compare[E]) }
func SortFunc[S ~[]E, E any](x S, compare func(a, b E) int) { SortStableFunc(x, compare) }
func IsSorted[S ~[]E, E cmp.Ordered](x S) bool              { return IsSortedFunc(x, cmp.Compare[E]) }

func SortStableFunc[S ~[]E, E any](x S, compare func(a, b E) int) {
	less := func(i, j int) bool { return compare(x[i], x[j]) < 0 }
	sort.arrange(len(x), less, func(i, j int) { x[i], x[j] = x[j], x[i] })
}

func IsSortedFunc[S ~[]E, E any](x S, compare func(a, b E) int) bool {
	return sort.isArranged(len(x), func(i, j int) bool { return compare(x[i], x[j]) < 0 })
}

func BinarySearch[S ~[]E, E cmp.Ordered](x S, target E) (int, bool) {
	return BinarySearchFunc(x, target, cmp.Compare[E])
}

func BinarySearchFunc[S ~[]E, E, T any](x S, target T, compare func(E, T) int) (int, bool) {
	i := sort.Search(len(x), func(at int) bool { return compare(x[at], target) >= 0 })
	return i, i < len(x) && compare(x[i], target) == 0
}

func Min[S ~[]E, E cmp.Ordered](x S) E {
	return reduce(x, "Min", func(best, e E) E { return min(best, e) })
}
func Max[S ~[]E, E cmp.Ordered](x S) E {
	return reduce(x, "Max", func(best, e E) E { return max(best, e) })
}

func MinFunc[S ~[]E, E any](x S, compare func(a, b E) int) E {
	return reduce(x, "MinFunc", func(best, e E) E {
		if compare(e, best) < 0 {
			return e
		}
		return best
	})
}

func MaxFunc[S ~[]E, E any](x S, compare func(a, b E) int) E {
	return reduce(x, "MaxFunc", func(best, e E) E {
		if compare(e, best) > 0 {
			return e
		}
		return best
	})
}

func reduce[S ~[]E, E any](x S, caller string, better func(best, e E) E) E {
	if len(x) == 0 {
		panic("slices." + caller + ": empty list")
	}
	best := x[0]
	for _, e := range x[1:] {
		best = better(best, e)
	}
	return best
}
