package server

import "github.com/cachedserver/cached/protocol"

// Tables that clients grow without writing a key count against maxmemory, so they displace keys. Each is
// limited to a share of maxmemory, with a minimum that keeps small nodes usable.
const (
	trackingShare    = 32 // keys tracked for client-side caching, of all clients together
	evalScriptsShare = 32 // texts of the scripts that EVAL has cached
	leastSharedTable = 1 << 20

	clientTableShare = 8 // subscriptions of one client, and its watched keys
	leastClientTable = 8 << 20
)

// shareOfMemory returns 1/share of maxmemory but no less than least, or 0 if memory is unlimited.
func (srv *Server) shareOfMemory(share, least int64) int64 {
	limit := srv.config.Int("maxmemory")
	if limit <= 0 {
		return 0
	}
	return max(limit/share, least)
}

// adoptTableLimits applies tracking-table-max-keys and the limits that derive from maxmemory.
func (srv *Server) adoptTableLimits() error {
	srv.tracking.Bound(srv.config.Int("tracking-table-max-keys"), srv.shareOfMemory(trackingShare, leastSharedTable))
	srv.scripts.LimitEvalBytes(srv.shareOfMemory(evalScriptsShare, leastSharedTable))
	srv.clientMemory.tableLimit.Store(srv.shareOfMemory(clientTableShare, leastClientTable))
	return nil
}

// checkClientTable returns an error if one client's table may not grow to the given size.
func (srv *Server) checkClientTable(table, undo string, bytes int64) error {
	if limit := srv.clientMemory.tableLimit.Load(); limit > 0 && bytes > limit {
		return protocol.Errorf("OOM the %s of this connection would exceed their limit of %d bytes: call %s, or raise maxmemory", table, limit, undo)
	}
	return nil
}
