package tests

import (
	"os"
	"testing"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// All tests run beside each other: most wait. Those with a cluster have its nodes in their own
// process, which is each test's own (suite.RunsAlone): there nobody else uses the Go heap, which
// nodes count as theirs, or the few threads that Go gives to a process.

func TestMain(m *testing.M) {
	suite.Waiting()
	if !suite.IsAlone() {
		suite.CollectSeldom()
	}
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}
