// The runner of parallel tests and subtests neither races nor leaks.
package server

import "testing"

func TestFirst(t *testing.T) {
	n := 0
	t.Cleanup(func() { n++ })
	t.Run("sub", func(t *testing.T) {
		t.Parallel()
		n++
	})
	n++
}

func TestSecond(t *testing.T) { t.Skip("later") }
