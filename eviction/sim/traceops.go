package sim

// Op is the kind of a request in a trace.
type Op uint8

// The kinds of request.
const (
	OpDefault Op = iota // a write, or a read that stores the value if it misses; see Trace.Writes
	OpLookup            // a read that stores nothing if it misses
	OpPeek              // an OpLookup that the policy does not notice, such as EXISTS
	OpDelete            // a deletion
	OpExpire            // a change of the TTL
)

func (t *Trace) op(i int) Op {
	if t.Ops == nil {
		return OpDefault
	}
	return t.Ops[i]
}

func (t *Trace) isWrite(i int) bool { return t.Writes != nil && t.Writes[i] }
func (t *Trace) isRead(i int) bool  { return !t.isWrite(i) && t.op(i) < OpDelete }

// timeOf returns the time of request i in milliseconds. A trace without times has rate requests per second.
func (t *Trace) timeOf(i, rate int) int64 {
	if t.Times != nil {
		return t.Times[i]
	}
	return int64(i) * 1000 / int64(rate)
}

// Reads returns the number of reads from request first on.
func (t *Trace) Reads(first int) (n int) {
	for i := first; i < len(t.Keys); i++ {
		if t.isRead(i) {
			n++
		}
	}
	return n
}

// MakePlain turns writes into reads, and drops TTLs and deletions.
func (t *Trace) MakePlain() {
	n := 0
	for i := range t.Keys {
		if t.op(i) < OpDelete {
			t.Keys[n], t.Sizes[n] = t.Keys[i], t.Sizes[i]
			n++
		}
	}
	t.Keys, t.Sizes = t.Keys[:n], t.Sizes[:n]
	t.TTLs, t.Writes, t.Times, t.Ops, t.missed, t.readBias = nil, nil, nil, nil, nil, 0
}

// Measured describes the reads after the warmup of a recording. It returns the hit ratio of the
// recorded server, and the share of reads that hit there only because their key was stored before the
// recording began. ok is false for other traces.
func (t *Trace) Measured() (hitRatio, coldShare float64, ok bool) {
	if t.missed == nil {
		return 0, 0, false
	}
	var reads, hits, cold int64
	seen := make([]bool, t.Distinct)
	for i, key := range t.Keys {
		if i >= t.Warmup && t.isRead(i) {
			reads++
			if !t.missed[i] {
				hits++
			}
			if !t.missed[i] && !seen[key] {
				cold++
			}
		}
		seen[key] = seen[key] || t.op(i) == OpDefault
	}
	return t.unbiased(ratio(hits, reads)), 1 - t.unbiased(1-ratio(cold, reads)), true
}

// unbiased converts the hit ratio of a sample into that of all keys. A few hot keys decide how many
// reads a sample has, but they rarely miss. The misses are therefore divided by the expected number
// of reads instead of the actual one.
func (t *Trace) unbiased(hitRatio float64) float64 {
	if t.readBias == 0 {
		return hitRatio
	}
	return max(0, 1-(1-hitRatio)*t.readBias)
}

// capacities returns a size's capacity for all keys, and for the keys that the trace samples.
func (t *Trace) capacities(s Size) (full, sampled int64) {
	switch n := s.Of(t); {
	case t.SampleRate == 0 || t.SampleRate == 1:
		return n, n
	case s.kind == shareOfKeys:
		return int64(float64(n) / t.SampleRate), n
	default:
		return n, int64(float64(n)*t.SampleRate + 0.5)
	}
}
