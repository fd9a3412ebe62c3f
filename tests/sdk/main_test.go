// Package sdk checks that the Go SDK behaves the same on every cluster layout.
package sdk

import (
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.Waiting()
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}
