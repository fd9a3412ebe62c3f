package limits

import (
	"runtime"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// The requests are so large that one copy without a reservation would exceed the bound.
func TestAStandaloneNodeReservesTheCopiesOfLargeWrites(t *testing.T) {
	suite.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can reset the peak RSS")
	}
	for _, kind := range []string{"standalone", "standalone-appendonly"} {
		for _, r := range routes {
			if r.name != "set" && r.name != "multi-writes" && r.name != "script-argument" {
				continue
			}
			t.Run(kind+"/"+r.name, func(t *testing.T) {
				got := startDeployment(t, kind).measure(r, 24<<20, 1)
				if t.Log(got); got.refused > 0 || got.peakRSS > mib(matrixMaxMemory+overhead) {
					t.Errorf("peak RSS is %.1f MiB, and %d requests were refused", got.peakRSS, got.refused)
				}
			})
		}
	}
}
