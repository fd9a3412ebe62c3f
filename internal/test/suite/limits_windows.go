package suite

import (
	"math"
	"testing"
	"time"
)

// OpenFiles is without limit on Windows.
func OpenFiles(testing.TB) int { return math.MaxInt32 }

// RaiseOpenFiles has nothing to do on Windows.
func RaiseOpenFiles(int) error { return nil }

// ProcessorTime is not known here.
func ProcessorTime() time.Duration { return 0 }
