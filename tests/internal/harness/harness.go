// Package harness holds the helpers that the packages of system tests share: a formatting RESP
// client (Wire), standalone nodes as processes, a data set of all types, and their TestMain.
// Helpers report errors by failing the test. Package peer runs the processes, and package
// testcluster runs clusters.
package harness

import (
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Main runs the tests of a package and exits. It raises the number of parallel tests, because most
// of them wait. A test with in-process nodes runs in its own process (suite.RunsAlone), because
// nodes count the whole Go heap as their memory. Such a process keeps the default GC settings.
func Main(m *testing.M) {
	suite.Waiting()
	if !suite.IsAlone() {
		suite.CollectSeldom()
	}
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}
