// Package clients runs other people's clients and programs, unchanged, against the server.
package clients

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
