package server

// Tables that clients grow without writing a key count against maxmemory, so they displace keys. Each is
// limited to a share of maxmemory, with a minimum that keeps small nodes usable.
const (
	trackingShare    = 32 // keys tracked for client-side caching, of all clients together
	evalScriptsShare = 32 // texts of the scripts that EVAL has cached
	leastSharedTable = 1 << 20

	clientTableShare = 8 // each of one client's subscriptions, watched keys and keys of a blocking command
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
func (srv *Server) checkClientTable(table, advice string, bytes int64) error {
	if limit := srv.clientMemory.tableLimit.Load(); limit > 0 && bytes > limit {
		return errClientTable(table, limit, advice)
	}
	return nil
}

const (
	blockedKeyCost  = 384  // approximate memory for waiting on one key, besides the copies of its name
	fewBlockingArgs = 1024 // a blocking command with no more arguments is not checked
)

// checkBlockingKeys rejects a blocking command that would need too much memory to wait for its keys.
func (srv *Server) checkBlockingKeys(args [][]byte) error {
	var bytes int64
	for _, arg := range args {
		bytes += blockedKeyCost + 2*int64(len(arg))
	}
	return srv.checkClientTable("blocking keys", "wait for fewer keys", bytes)
}
