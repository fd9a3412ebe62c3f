package admin

import "github.com/cachedserver/cached/protocol"

// PartitionCount is the number of partitions that a client expects, or 0 if the client did not state it.
type PartitionCount int64

// ParsePartitionCount parses an optional last argument.
func ParsePartitionCount(args [][]byte) (PartitionCount, error) {
	if len(args) == 0 {
		return 0, nil
	}
	n, ok := protocol.ParseInt(args[0])
	if !ok || n < 1 || len(args) > 1 {
		return 0, protocol.ErrSyntax
	}
	return PartitionCount(n), nil
}

// Check returns an error if a request for partition p may have been planned for another layout. auto reports whether
// the cluster began with one partition. A client that counted then would mistake partition 0 for the whole keyspace,
// and its request can arrive at any later time.
func (c PartitionCount) Check(p, actual int, auto bool) error {
	switch {
	case c != 0 && int64(c) != int64(actual):
		return errCountChanged(actual, c)
	case c == 0 && auto && p == 0 && actual > 1:
		return errCountRequired
	}
	return nil
}
