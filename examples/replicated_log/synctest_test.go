//go:build synctest

// The same test on the fake clock of Go 1.25 and later: go test -tags synctest -run Synctest

//go:debug asynctimerchan=0
package replicatedlog

import (
	"testing"
	"testing/synctest"
)

func TestWithSynctest(t *testing.T) {
	synctest.Test(t, TestConcurrentAppends)
}
