package tracing

import "github.com/cachedserver/cached/protocol"

const (
	errTooMany = protocol.Error("ERR this node is already recording 2 traces. Stop one, or wait 30 seconds if its client has exited")
	errUnknown = protocol.Error("ERR no such trace. A trace ends if it is not read for 30 seconds")
	errRate    = protocol.Error("ERR the sample rate must be above 0 and at most 1")
)
