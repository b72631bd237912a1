// Value, an interface value that is accessed atomically.

package atomic

type Value struct {
	v any
}

func (v *Value) Load() (val any)

// store and swap change nothing if the Value holds another type than val's.
func (v *Value) store(val any) (ok bool)
func (v *Value) swap(val any) (old any, ok bool)

// replace stores val if the Value has not been written since Load returned loaded.
func (v *Value) replace(loaded, val any) (ok bool)

// failSwap shows the race detector a compare-and-swap that has failed. It is part of the preceding Load.
func (v *Value) failSwap()

// typesDiffer reports whether a and b are both non-nil and have different dynamic types.
func typesDiffer(a, b any) bool

func (v *Value) Store(val any) {
	if val == nil {
		panic("sync/atomic: store of nil value into Value")
	}
	if !v.store(val) {
		panic("sync/atomic: store of inconsistently typed value into Value")
	}
}

func (v *Value) Swap(new any) any {
	if new == nil {
		panic("sync/atomic: swap of nil value into Value")
	}
	old, ok := v.swap(new)
	if !ok {
		panic("sync/atomic: swap of inconsistently typed value into Value")
	}
	return old
}

func (v *Value) CompareAndSwap(old, new any) (swapped bool) {
	if new == nil {
		panic("sync/atomic: compare and swap of nil value into Value")
	}
	if typesDiffer(old, new) {
		panic("sync/atomic: compare and swap of inconsistently typed values")
	}
	for {
		loaded := v.Load()
		if typesDiffer(loaded, new) {
			panic("sync/atomic: compare and swap of inconsistently typed value into Value")
		}
		if loaded != old {
			return false
		}
		if v.replace(loaded, new) {
			return true
		}
	}
}
