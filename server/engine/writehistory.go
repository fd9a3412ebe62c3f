package engine

import "time"

// WriteHistory tells a cluster which writes a client's stale reads must see.
type WriteHistory interface {
	// LastWrite returns a time on the cluster node's clock by which the client's writes of key were acknowledged,
	// or 0 if there were none. pipelined reports whether the current pipeline may have written the key.
	LastWrite(key []byte) (at time.Duration, pipelined bool)
}
