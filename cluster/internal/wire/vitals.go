package wire

import (
	"github.com/cachedserver/cached/cluster/expiry"
	"github.com/cachedserver/cached/cluster/symptom"
)

// Vitals are figures of a node that its owner knows (Options.Vitals).
type Vitals struct {
	MemoryUsed int64 `json:"memory_used"`
	MemoryMax  int64 `json:"memory_max"`
	Dataset    int64 `json:"dataset"`
	Keys       int64 `json:"keys"`

	Protected float64    `json:"protected_ratio,omitempty"` // share of the memory for data that cannot be evicted
	Data      DataMemory `json:"data_memory,omitzero"`      // zero if the node's release does not report it

	Persistence string `json:"persistence,omitempty"` // such as PersistenceLog

	// Of the last second.
	Commands float32 `json:"commands_per_second"`
	P99      float32 `json:"p99_usec"`

	Certificates expiry.Set `json:"certificates,omitzero"` // empty without TLS

	Symptoms symptom.Report `json:"symptoms,omitempty"` // the failures that the node's clients experience

	Unready string `json:"-"` // why clients should not come to a node that has all its replicas; "": they may
}

// DataMemory divides a node's memory for data, which is maxmemory without indexes, buffers and reserves.
type DataMemory struct {
	Protected int64 `json:"protected"` // bytes that cannot be evicted
	Cached    int64 `json:"cached"`    // bytes that can be evicted
	Free      int64 `json:"free"`      // 0 without a maxmemory
}
