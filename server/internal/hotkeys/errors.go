package hotkeys

import (
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// Error replies. The texts match those of Redis where it has the same error.
const (
	errRunning      = protocol.Error("ERR hotkey tracking session in progress, stop tracking first")
	errStarted      = protocol.Error("ERR hotkey tracking session already in progress")
	errMetrics      = protocol.Error("ERR METRICS parameter is required")
	errMetricCount  = protocol.Error("ERR METRICS count must be > 0 and <= 2")
	errMetricsNamed = protocol.Error("ERR METRICS count does not match number of metric types provided")
	errCount        = protocol.Error("ERR COUNT must be between 1 and 64")
	errDuration     = protocol.Error("ERR DURATION must be between 1 and 1000000")
	errSample       = protocol.Error("ERR SAMPLE ratio must be positive")
	errNoSlots      = protocol.Error("ERR SLOTS parameter cannot be used in non-cluster mode")
	errSlotCount    = protocol.Error("ERR SLOTS count must be between 1 and 16384")
	errSlotTwice    = protocol.Error("ERR duplicate slot number")
)

func errMetricTwice(metric []byte) error {
	return protocol.Errorf("ERR METRICS %s defined more than once!", strings.ToUpper(string(metric)))
}
