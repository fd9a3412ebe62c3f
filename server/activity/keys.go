package activity

// KeysQuery selects the content of a Keys report.
type KeysQuery struct {
	Local bool // cover only this node, with all replicas that it stores
	Hot   int  // number of hot keys
	Sizes bool // include prefixes and the largest keys, which may start a scan
	Slow  bool // include slow commands

	Databases bool // include the totals of the databases
}

// AllKeys returns the query for a complete report.
func AllKeys(local bool) KeysQuery {
	return KeysQuery{Local: local, Hot: 20, Sizes: true, Slow: true, Databases: true}
}

// Keys describes the keys of a cluster or a node. It is the reply of NODE KEYS and /api/v1/keys.
// All names are escaped by Text.
type Keys struct {
	Prefixes []PrefixStats `json:"prefixes"`      // largest first
	Largest  []LargeKey    `json:"largest_keys"`  // largest first
	HotKeys  []HotKey      `json:"hot_keys"`      // hottest first
	Slow     []NodeCommand `json:"slow_commands"` // newest first

	Databases []DatabaseStats `json:"databases"` // by number; only those with a rule, keys or traffic

	// CountsRemovals is false if some node counts no expirations, and evictions only for prefixes with a rule.
	CountsRemovals bool `json:"counts_removals"`

	Age      float64  `json:"age_seconds"` // of the oldest scan in the report
	Scanning bool     `json:"scanning"`    // a newer scan has not finished yet
	Warnings []string `json:"warnings"`    // reasons why the report is incomplete
	Withheld []string `json:"withheld"`    // commands that the user may not run
}

// DatabaseStats describes a database. Its counters start with each node, or at CONFIG RESETSTAT.
type DatabaseStats struct {
	DB       int    `json:"db"`
	Keys     int64  `json:"keys"`
	Bytes    int64  `json:"bytes"`  // of one replica, before compression
	Policy   string `json:"policy"` // of its rule; "" if it has none
	Quota    int64  `json:"quota"`  // in bytes; 0 if it has none
	Hits     int64  `json:"hits"`
	Misses   int64  `json:"misses"`
	Evicted  int64  `json:"evicted"`
	Refused  int64  `json:"refused"` // by its quota
	Requests int64  `json:"requests"`
	Errors   int64  `json:"errors"`

	Recent DatabaseRates `json:"last_minute"`
}

// DatabaseRates are the counters of a database per second.
type DatabaseRates struct {
	Requests float64 `json:"requests"`
	Errors   float64 `json:"errors"`
	Hits     float64 `json:"hits"`
	Misses   float64 `json:"misses"`
}

// AllDatabases is the database of a prefix with a rule, because the rule applies to all of them.
const AllDatabases = -1

// PrefixStats describes the keys of a prefix in one database. Each key counts in exactly one row of a report.
type PrefixStats struct {
	DB        int    `json:"db"`
	Prefix    string `json:"prefix"` // "" for all other keys
	Keys      int64  `json:"keys"`
	Bytes     int64  `json:"bytes"` // before compression
	NoTTL     int64  `json:"keys_without_ttl"`
	NeverRead int64  `json:"keys_never_read"`
	Protected int64  `json:"protected_bytes,omitempty"` // as of the last scan

	// RecordBytes and ValueBytes divide the evictable bytes of the last scan. Records are the tag sets and counters
	// that are evicted together with the values that they could describe. Nodes of release 0.9.0 report neither.
	RecordBytes int64 `json:"record_bytes,omitempty"`
	ValueBytes  int64 `json:"value_bytes,omitempty"`

	// Hits and Misses are totals if the prefix has a rule. Otherwise they are estimates that halve every minute.
	Hits   float64 `json:"hits"`
	Misses float64 `json:"misses"`

	Rule    bool   `json:"rule"` // defined by PREFIX SET; only then are Quota, Refused and Policy set
	Quota   int64  `json:"quota"`
	Evicted int64  `json:"evicted"`
	Refused int64  `json:"refused"`
	Policy  string `json:"policy"`
	Expired int64  `json:"expired"`
}

// HitRatio returns the share of reads that hit. It returns false if there were no reads.
func (p *PrefixStats) HitRatio() (float64, bool) {
	if reads := p.Hits + p.Misses; reads > 0 {
		return p.Hits / reads, true
	}
	return 0, false
}

// NeverReadRatio returns the share of the keys that were written but never read.
func (p *PrefixStats) NeverReadRatio() float64 { return float64(p.NeverRead) / float64(max(p.Keys, 1)) }

// KeyClass counts the keys of a partition that have the same database and prefix, and that all have or lack a TTL.
// NODE CENSUS returns a list of classes for each partition.
type KeyClass struct {
	DB     int   `json:"db"`
	Prefix int   `json:"prefix"` // the index of the longest matching prefix in the request, or -1
	HasTTL bool  `json:"has_ttl"`
	Keys   int64 `json:"keys"`
	Bytes  int64 `json:"bytes"` // before compression

	Collection bool `json:"collection,omitempty"` // a list, hash, set, sorted set or stream
	Integer    bool `json:"integer,omitempty"`    // a string that holds an integer; never set by release 0.9.0, which evicts those
}

// LargeKey is one of the largest keys.
type LargeKey struct {
	Key    string `json:"key"`
	DB     int    `json:"db"`
	Type   string `json:"type"`
	Bytes  int64  `json:"bytes"`
	HasTTL bool   `json:"has_ttl"`

	Escaped   bool `json:"escaped,omitempty"`   // see HotKey
	Truncated bool `json:"truncated,omitempty"` // Key is only the start of a very long name

	// Length is the number of elements, or the bytes of a string. It is nil for other types.
	Length *int64 `json:"length,omitempty"`
}

// NodeCommand is a slow command and the node that logged it.
type NodeCommand struct {
	SlowCommand
	Node string `json:"node,omitempty"`
}
