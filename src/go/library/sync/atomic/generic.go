// Pointer, a pointer that is accessed atomically.

package atomic

type Pointer[T any] struct {
	v Value
}

func (x *Pointer[T]) Load() *T {
	p, _ := x.v.Load().(*T)
	return p
}

func (x *Pointer[T]) Store(val *T) { x.v.store(val) }

func (x *Pointer[T]) Swap(new *T) *T {
	old, _ := x.v.swap(new)
	p, _ := old.(*T)
	return p
}

func (x *Pointer[T]) CompareAndSwap(old, new *T) (swapped bool) {
	for {
		loaded := x.v.Load()
		if p, _ := loaded.(*T); p != old {
			x.v.failSwap()
			return false
		}
		if x.v.replace(loaded, new) {
			return true
		}
	}
}
