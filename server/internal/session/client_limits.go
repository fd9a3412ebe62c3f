package session

import (
	"github.com/cachedserver/cached/server/internal/giveway"
	"github.com/cachedserver/cached/server/reserve"
)

// AdoptTableLimits applies tracking-table-max-keys and the limits that derive from maxmemory. The tables
// need limits because clients can grow them, and so displace keys, without writing a key.
func (srv *Service) AdoptTableLimits() error {
	var shared, own int64 // 0 is no limit
	if limit := srv.config.Int("maxmemory"); limit > 0 {
		shared, own = reserve.SharedTable.Of(limit), reserve.ClientTable.Of(limit)
	}

	srv.tracking.Bound(srv.config.Int("tracking-table-max-keys"), shared)
	srv.scripts.LimitEvalBytes(shared)
	srv.clientMemory.tableLimit.Store(own)
	return nil
}

// checkClientTable returns an error if one client's table may not grow to the given size.
func (srv *Service) checkClientTable(table, advice string, bytes int64) error {
	if limit := srv.clientMemory.tableLimit.Load(); limit > 0 && bytes > limit {
		return errClientTable(table, limit, advice)
	}
	if bytes > giveway.SmallTable && srv.clientMemory.smallTables.Load() {
		return errClientTable(table, giveway.SmallTable, "memory is full; retry later, "+advice)
	}
	return nil
}

const (
	blockedKeyCost  = 384 // approximate memory for waiting on one key, besides the copies of its name
	fewBlockingArgs = 16  // a blocking command with no more arguments is not checked
)

// checkBlockingKeys rejects a blocking command that would need too much memory to wait for its keys.
func (srv *Service) checkBlockingKeys(args [][]byte) error {
	return srv.checkClientTable("blocking keys", "wait for fewer keys", blockingBytes(args))
}

// blockingBytes estimates the memory that a blocking command takes while it waits.
func blockingBytes(args [][]byte) (bytes int64) {
	for _, arg := range args {
		bytes += blockedKeyCost + 2*int64(len(arg))
	}
	return bytes
}
