package reserve

// Share is a fraction of maxmemory.
type Share struct {
	divisor  int64
	plus     int64 // bytes added to the fraction
	min, max int64 // bounds in bytes; 0 is no bound
}

// Of returns the size of the share in bytes.
func (s Share) Of(maxMemory int64) int64 {
	n := max(maxMemory/s.divisor+s.plus, s.min)
	if s.max > 0 {
		return min(n, s.max)
	}
	return n
}

const mib = 1 << 20

// This table holds every fraction of maxmemory that the server uses.
var (
	// LargestValue limits a value.
	LargestValue = Share{divisor: 2}
	// Working is the working memory that a command may use on a full node.
	Working = Share{divisor: 8, plus: mib, min: 8 * mib}
	// Eviction is the most that is evicted in advance for a replicated write, or for the temporary memory of a request.
	Eviction = Share{divisor: 4, min: 4 * mib}
	// Window is the memory that the requests behind the oldest one may reserve together on a full node.
	Window = Share{divisor: 128}
	// NearlyFull is the free memory below which a node counts as full, because a cluster starts evicting early.
	NearlyFull = Share{divisor: 32}
	// Fragmentation is left for holes in the store's pages.
	Fragmentation = Share{divisor: 40}
)
