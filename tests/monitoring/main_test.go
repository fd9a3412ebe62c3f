package monitoring

import (
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
