package sentinel

import (
	"testing"

	"github.com/cachedserver/cached/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
