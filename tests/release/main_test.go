package release

import (
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
)

func TestMain(m *testing.M) {
	exit := m.Run()
	peer.Clean()
	os.Exit(exit)
}
