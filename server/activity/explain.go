package activity

// Explanation describes one key. It is the reply of NODE EXPLAIN and /api/v1/explain. Names are escaped by Text,
// and times are Unix milliseconds.
type Explanation struct {
	Key   string   `json:"key"`
	DB    int      `json:"db"`
	State string   `json:"state"`           // "exists", "hidden", "missing", or "unknown" if no replica replied
	Nodes []string `json:"nodes,omitempty"` // that store the key's partition, leader first
	Time  int64    `json:"time"`            // of this explanation

	Rule   *KeyRule    `json:"rule,omitempty"`
	Policy string      `json:"policy,omitempty"` // the eviction policy that applies
	Value  *KeyValue   `json:"value,omitempty"`  // nil if the key is missing
	Record *KeyRecords `json:"record,omitempty"` // nil if the key exists or removals are not recorded
	Mirror *KeyMirror  `json:"mirror,omitempty"` // nil unless another cluster made the last change
	Reset  *CacheReset `json:"reset,omitempty"`  // nil unless a reset may have removed the key

	OtherDBs []int `json:"other_dbs,omitempty"` // that have a key of this name, if this one is missing

	Facts    []Fact   `json:"facts"`    // the fields above as text
	Warnings []string `json:"warnings"` // reasons why the explanation may be incomplete
	Withheld []string `json:"withheld"` // commands that the user may not run
}

// CacheReset is the restart of a cache partition without its keys.
type CacheReset struct {
	Partition int   `json:"partition"` // the key's own, unless the key's last removal is a cutoff
	Time      int64 `json:"time"`
}

// KeyMirror is a change that came from another cluster.
type KeyMirror struct {
	From string `json:"from"` // names the mirror to that cluster, if there is one
	Time int64  `json:"time"` // of the write; 1 if it is older than the mirror
}

// KeyRule is the prefix rule that applies to a key.
type KeyRule struct {
	Prefix  string `json:"prefix"`
	Quota   int64  `json:"quota,omitempty"`
	Percent int64  `json:"quota_percent,omitempty"` // of maxmemory
}

// KeyValue describes the value of a key.
type KeyValue struct {
	Type      string `json:"type"`
	Bytes     int64  `json:"bytes"`            // before compression
	Length    *int64 `json:"length,omitempty"` // see LargeKey
	ExpiresAt int64  `json:"expires_at,omitempty"`
	Evictable bool   `json:"evictable"`
}

// KeyRecords is what the cluster has recorded about a missing key.
type KeyRecords struct {
	Since int64 `json:"since"` // all later removals of the key are recorded

	// Last is the key's last recorded removal.
	Last *Removal `json:"last_removal,omitempty"`
	// Database is a later flush or swap of its database. It is not known whether the key existed then.
	Database *Removal `json:"database,omitempty"`
}

// Removal is the cause and time of a removal.
type Removal struct {
	Cause string `json:"cause"`           // "expired", "evicted", "deleted", "renamed", "flushed", "swapped" or "replayed"
	Limit string `json:"limit,omitempty"` // of an eviction, if known: "maxmemory" or "quota"
	Time  int64  `json:"time"`

	Mirrored bool `json:"mirrored,omitempty"` // another cluster deleted it
	Cutoff   bool `json:"cutoff,omitempty"`   // it was evicted together with a tag set or counter that could describe it
}

// Fact is one line of an explanation.
type Fact struct {
	Name string `json:"name"`
	Text string `json:"text"`
}
