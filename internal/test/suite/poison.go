package suite

import (
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
)

// Tests, and the servers that they start, overwrite released buffers.
func init() {
	if testing.Testing() {
		bufpool.Poison()
		_ = os.Setenv(bufpool.PoisonVariable, "1") // the name is valid
	}
}
