// The source of random numbers.

package builtin

// random returns a nondeterministic number from 0 to below-1.
func random(below int) int
