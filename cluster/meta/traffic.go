package meta

// Traffic is what one node has counted during an interval.
type Traffic struct {
	Seconds  float64 `json:"s"`
	Weight   int64   `json:"w,omitempty"` // the most requests that one sample stands for
	Loads    []Load  `json:"l,omitempty"`
	Links    []Link  `json:"k,omitempty"`
	CPU      float64 `json:"c,omitempty"` // the share of its cores that the node used; since FeatureRelease8
	Mix      Mix     `json:"-"`           // counted until the split, and reported in Usage
	CacheMix Mix     `json:"-"`           // the same for the cache partition

	Prefixes PrefixTraffic `json:"-"` // reported in Usage and as a History
}

// Load counts the requests that needed a partition's leader or a read lease.
type Load struct {
	Partition int   `json:"p"`
	Plain     int64 `json:"n,omitempty"` // requests that entered at the node's plain port
	Routed    int64 `json:"r,omitempty"` // requests that entered at its cluster port
	Spanning  int64 `json:"s,omitempty"` // cross-partition transactions that it coordinated
	Leased    int64 `json:"f,omitempty"` // those of the requests that it served as a follower, under a read lease
}

// Link counts the transactions that used two partitions together.
type Link struct {
	Home  int   `json:"h"`
	Other int   `json:"o"`
	Count int64 `json:"n"`
}

// Mix classifies commands by how a split would affect them. Each field is a subset of the previous one.
// A transaction or script counts as one command.
type Mix struct {
	Commands     float64 `json:"commands"`
	Spanning     float64 `json:"spanning"`     // would use several partitions
	Transactions float64 `json:"transactions"` // would lock several partitions
}

// Plus returns m + factor * other.
func (m Mix) Plus(other Mix, factor float64) Mix {
	return Mix{m.Commands + factor*other.Commands, m.Spanning + factor*other.Spanning, m.Transactions + factor*other.Transactions}
}

// ManyTransactions reports whether these rates per second postpone an automatic split.
func (m Mix) ManyTransactions() bool { return m.Transactions >= manyTransactions }

// manyTransactions is a rate per second. It is not a share of the traffic, because each transaction
// between nodes locks its partitions for several round trips, whatever the other commands are.
const manyTransactions = 10
