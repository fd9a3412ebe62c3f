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

	Protected float64 `json:"protected_ratio,omitempty"` // share of the memory for data that cannot be evicted

	Persistence string `json:"persistence,omitempty"` // such as PersistenceLog

	// Of the last second.
	Commands float32 `json:"commands_per_second"`
	P99      float32 `json:"p99_usec"`

	Certificates expiry.Set `json:"certificates,omitzero"` // empty without TLS

	Symptoms symptom.Report `json:"symptoms,omitempty"` // the failures that the node's clients experience

	Unready string `json:"-"` // why clients should not come to a node that has all its replicas; "": they may
}
