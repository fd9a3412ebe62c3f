package store

import "math/bits"

// accessSamples is a lossy set of the keys that were read in a stripe. Followers see only
// writes, so the leader sends them these samples to prepare their policies for a failover. In
// the other direction, a follower reports the reads that it has served.
//
// The set is a direct-mapped table of hash fragments. A hot key takes one slot however often
// it is read, which leaves room for the rarely read keys that are close to eviction.
type accessSamples struct {
	frags   []uint32 // nil until the first read
	used    []uint64 // a bit for each slot in use, so that a take does not scan a sparse table
	held    int      // slots in use
	next    int      // where the next take starts, so that no slot is favoured
	evicted int64    // the stripe's eviction count at the last take
}

const (
	sampleSlots    = 16 << 10 // of all stripes together
	minSampleSlots = 64       // of one stripe
	// followerReadSlots is larger, because the leader chooses victims by these samples.
	followerReadSlots = 64 << 10
	// A take returns samples for 1/baseSampleShare of the slots, plus samplesPerEviction for each key evicted
	// since the last take. Followers therefore spend CPU time in proportion to the turnover, not to the reads.
	baseSampleShare    = 32
	samplesPerEviction = 4
)

func (s *stripe) sampleAccess(frag uint32) { s.accesses.add(frag, sampleSlots/s.ks.o.Stripes) }

func (t *accessSamples) add(frag uint32, slots int) { t.put(t.slotOf(frag, slots), frag) }

// addProbing is add that looks for a free slot first. Of two colliding keys that are always read in
// the same order, add would never report the first.
func (t *accessSamples) addProbing(frag uint32, slots int) {
	const probes = 8
	home := t.slotOf(frag, slots)
	if t.held < len(t.frags)*3/4 { // a fuller table would make every read probe in vain
		for n := range probes {
			if i := home ^ n; t.frags[i] == frag || t.used[i/64]>>(i%64)&1 == 0 {
				t.put(i, frag)
				return
			}
		}
	}
	t.put(home, frag)
}

func (t *accessSamples) slotOf(frag uint32, slots int) int {
	if t.frags == nil {
		t.frags = make([]uint32, max(slots, minSampleSlots))
		t.used = make([]uint64, len(t.frags)/64)
	}
	return int(frag) & (len(t.frags) - 1)
}

func (t *accessSamples) put(i int, frag uint32) {
	if word, bit := &t.used[i/64], uint64(1)<<(i%64); *word&bit == 0 {
		*word |= bit
		t.held++
	}
	t.frags[i] = frag
}

// takeSamples removes samples from the set and passes them to visit.
func (s *stripe) takeSamples(visit func(frag uint32)) {
	t := &s.accesses
	left := len(t.frags)/baseSampleShare + samplesPerEviction*int(max(s.evicted-t.evicted, 0))
	t.evicted = s.evicted
	t.take(left, visit)
}

func (s *stripe) takeFollowerReads(visit func(frag uint32)) {
	s.followerReads.take(s.followerReads.held, visit)
}

// take removes up to left samples.
func (t *accessSamples) take(left int, visit func(frag uint32)) {
	for left > 0 && t.held > 0 {
		i := t.next
		if rest := t.used[i/64] >> (i % 64); rest == 0 {
			i |= 63
		} else {
			i += bits.TrailingZeros64(rest)
			t.used[i/64] &^= 1 << (i % 64)
			t.held, left = t.held-1, left-1
			visit(t.frags[i])
		}
		t.next = (i + 1) & (len(t.frags) - 1)
	}
}

// AccessSamples appends some of the accesses that a partition had since the last call, each as
// 32 bits of a key's hash, the same on all nodes of a cluster: those behind the bits that
// name the partition, so that they begin with the stripe. It skips stripes that are locked.
func (ks *Keyspace) AccessSamples(p int, to []uint32) []uint32 {
	return ks.appendSamples(p, to, (*stripe).takeSamples)
}

// FollowerReads is like AccessSamples for the reads since BeginFollowerRead. It takes all of them.
func (ks *Keyspace) FollowerReads(p int, to []uint32) []uint32 {
	return ks.appendSamples(p, to, (*stripe).takeFollowerReads)
}

func (ks *Keyspace) appendSamples(p int, to []uint32, take func(*stripe, func(frag uint32))) []uint32 {
	part := ks.of(p)
	n := bits.TrailingZeros(uint(len(part)))
	for i := range part {
		if s := &part[i]; s.mu.TryLock() {
			take(s, func(frag uint32) { to = append(to, uint32(uint64(i)<<(32-n))|frag>>n) })
			s.mu.Unlock()
		}
	}
	return to
}

// ApplyAccessSamples has the eviction policy know of accesses that another node's AccessSamples gave. It
// waits for nobody: of a stripe that is busy just now nothing is learnt.
func (ks *Keyspace) ApplyAccessSamples(p int, list []uint32, now int64) {
	ks.TryAccessSamples(p, list, now)
}

// TryAccessSamples is ApplyAccessSamples that returns the samples of the busy stripes.
func (ks *Keyspace) TryAccessSamples(p int, list []uint32, now int64) (left []uint32) {
	part := ks.of(p)
	n := bits.TrailingZeros(uint(len(part)))
	if len(part) == 0 {
		return nil
	}
	for _, id := range list {
		s := &part[uint64(id)>>(32-n)]
		if s.mu.TryLock() {
			s.touchNear(id<<n, uint32(1)<<n, now)
			s.mu.Unlock()
		} else {
			left = append(left, id)
		}
	}
	return left
}

// touchNear marks an access to the entries with one of so many fragments.
func (s *stripe) touchNear(frag, width uint32, now int64) {
	if s.restoring != nil {
		return // the access would move the clock that dates the restored keys
	}
	for _, ix := range s.dbs[:s.ks.o.Databases] {
		if ix == nil {
			continue
		}
		ix.next(uint64(frag), func(at, handle uint32) bool {
			if at-frag >= width {
				return false
			}
			e := entry(s.heap.Bytes(handle))
			s.touch(handle, e, s.sum(s.key(e)), now)
			return true
		})
	}
}
