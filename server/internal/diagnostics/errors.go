package diagnostics

import (
	"github.com/cachedserver/cached/protocol"
)

// Error replies. The texts match those of Redis where it has the same error.
const (
	errLogKind      = protocol.Error("ERR type should be one of the following: slow, large-request, large-reply")
	errSlowlogCount = protocol.Error("ERR count should be greater than or equal to -1")
	errModule       = protocol.Error("ERR modules are not supported: cached cannot load Redis C libraries")
)

func errNoSamples(event []byte) error {
	return protocol.Errorf("ERR No samples available for event '%s'", event)
}
