// Parallel tests run at the same time.
package server

import "testing"

var n int

func TestFirst(t *testing.T) {
	t.Parallel()
	n++
}

func TestSecond(t *testing.T) {
	t.Parallel()
	n++
}
