package engine

// Prefetcher lets a cluster answer the reads of a batch from copies of its small declared keys.
type Prefetcher interface {
	// Request returns the call that fetches a copy of key, or nil if the batch is unlikely to use a copy.
	Request(key []byte) [][]byte
	// Read returns the reply of c on a copy of its key, or nil if c must run in the key's partition.
	// fetched is the reply to Request, or nil if no copy was requested.
	Read(c *Call, fetched []byte) []byte
}
