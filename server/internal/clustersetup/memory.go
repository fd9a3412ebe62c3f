package clustersetup

import (
	"sync"

	"github.com/cachedserver/cached/server/config"
)

const (
	fixedOverhead = 8 << 20 // buffers and Go heap of a cluster node
	overheadShare = 16      // 1/overheadShare of the limit goes to fragmentation and the eviction reserve
)

// machineMemory is cached, because it reads files and every report to the metadata leader needs it.
var machineMemory = sync.OnceValue(config.MachineMemory)

// UsableMemory estimates the bytes of data that a cluster node can hold. It is a formula instead of a
// measurement, so that equal settings give equal weights and client load never moves replicas.
func UsableMemory(cfg *config.Config) int64 {
	limit := cfg.Int("maxmemory")
	if limit == 0 {
		limit = machineMemory()
	}
	return max(limit-limit/overheadShare-LogBytes(cfg)-fixedOverhead, limit/4, min(limit, 1))
}
