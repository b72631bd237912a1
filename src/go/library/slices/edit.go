// Copying and editing of slices. Functions that shorten a slice zero the elements that it gives up.

package slices

func Clone[S ~[]E, E any](s S) S { return append(s[:0:0], s...) }
func Clip[S ~[]E, E any](s S) S  { return s[:len(s):len(s)] }

func Grow[S ~[]E, E any](s S, n int) S {
	if n < 0 {
		panic("cannot be negative")
	}
	if len(s)+n <= cap(s) {
		return s
	}
	return append(s[:cap(s)], make(S, len(s)+n-cap(s))...)[:len(s)]
}

func Reverse[S ~[]E, E any](s S) {
	for i := range len(s) / 2 {
		mirror := len(s) - 1 - i
		s[i], s[mirror] = s[mirror], s[i]
	}
}

func Concat[S ~[]E, E any](slices ...S) S {
	total := 0
	for _, part := range slices {
		total += len(part)
	}
	all := Grow(S(nil), total)
	for _, part := range slices {
		all = append(all, part...)
	}
	return all
}

func Repeat[S ~[]E, E any](x S, count int) S {
	if count < 0 {
		panic("cannot be negative")
	}
	if len(x) > 0 && count > (1<<63-1)/len(x) {
		panic("the result of (len(x) * count) overflows")
	}
	all := make(S, len(x)*count)
	for at := 0; at < len(all); at += len(x) {
		copy(all[at:], x)
	}
	return all
}

func Insert[S ~[]E, E any](s S, i int, v ...E) S {
	_ = s[i:]
	return Replace(s, i, i, v...)
}

func Delete[S ~[]E, E any](s S, i, j int) S {
	_ = s[i:j:len(s)]
	return Replace(s, i, j)
}

func Replace[S ~[]E, E any](s S, i, j int, v ...E) S {
	_ = s[i:j]
	tail := s[j:]
	if i == j && len(v) == 0 {
		return s
	}
	middle := append(Clone(v), tail...) // a copy, because v may overlap s
	return shortened(s, append(s[:i], middle...))
}

// shortened returns edited, after zeroing the elements of s beyond its length.
func shortened[S ~[]E, E any](s, edited S) S {
	if len(edited) < len(s) {
		clear(s[len(edited):])
	}
	return edited
}

func DeleteFunc[S ~[]E, E any](s S, del func(E) bool) S {
	return keep(s, func(i int) bool { return !del(s[i]) })
}

func Compact[S ~[]E, E comparable](s S) S { return CompactFunc(s, func(a, b E) bool { return a == b }) }

func CompactFunc[S ~[]E, E any](s S, eq func(E, E) bool) S {
	return keep(s, func(i int) bool { return i == 0 || !eq(s[i], s[i-1]) })
}

// keep moves the wanted elements to the front. It writes nothing if all are wanted.
func keep[S ~[]E, E any](s S, wanted func(i int) bool) S {
	kept := 0
	for i := range s {
		if !wanted(i) {
			continue
		}
		if kept < i {
			s[kept] = s[i]
		}
		kept++
	}
	return shortened(s, s[:kept])
}
