package clustersetup

import (
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/reserve"
)

const fixedOverhead = 8 << 20 // buffers and Go heap of a cluster node

// UsableMemory estimates the bytes of data that a cluster node can hold. It is a formula instead of a
// measurement, so that equal settings give equal weights and client load never moves replicas.
func UsableMemory(cfg *config.Config) int64 {
	limit := cfg.Int("maxmemory")
	if limit == 0 {
		limit = cfg.Machine()
	}
	return max(limit-reserve.PlacementOverhead.Of(limit)-LogBytes(cfg)-fixedOverhead, reserve.PlacementFloor.Of(limit), min(limit, 1))
}
