package store

// This file records reads for the statistics of key prefixes. Nothing in it is replicated or saved.

// everRead marks an entry whose value this replica has read since the key was created. Overwriting keeps it.
const everRead = 1 << 4

const (
	sampledKeyLen    = 62
	readSampleSlots  = 1024 // of all stripes together
	minStripeSamples = 4
	maxReadShift     = 30
)

// SampledRead is a lookup that represents several others.
type SampledRead struct {
	key    [sampledKeyLen]byte
	length uint8
	Hit    bool
	DB     int32
}

// Key returns the first bytes of the key.
func (r *SampledRead) Key() []byte { return r.key[:r.length] }

// readSamples is a random sample of a stripe's lookups. It samples lookups instead of keys, because
// one hot key can decide the hit ratio of its prefix. The rate halves whenever the sample is full.
type readSamples struct {
	skip   int32 // lookups before the next sample
	shift  uint8 // one lookup in 1<<shift is sampled
	random uint64
	list   []SampledRead
}

// Consume declares that the current write returns the values that it finds, as INCR and LPOP do.
// Their keys then count as read.
func (db *DB) Consume() { db.v.consumed = everRead }

// noteRead offers a lookup to the sample of its locked stripe. The sample omits the keys that a prefix rule counts exactly.
func (v *view) noteRead(s *stripe, db int, key []byte, hit bool) {
	if s.reads.skip--; s.reads.skip < 0 {
		v.addRead(s, db, key, hit)
	}
}

func (v *view) addRead(s *stripe, db int, key []byte, hit bool) {
	t := &s.reads
	if !v.lookups.muted && s.prefixes.prefixFor(db, key) == nil {
		if t.list == nil {
			t.list = make([]SampledRead, 0, max(readSampleSlots/s.ks.o.Stripes, minStripeSamples))
			t.random = uint64(s.number)
		}
		r := SampledRead{Hit: hit, DB: int32(db)}
		r.length = uint8(copy(r.key[:], key))
		for t.list = append(t.list, r); len(t.list) == cap(t.list); {
			t.halve()
		}
	}
	t.drawSkip()
}

func (t *readSamples) next() uint64 {
	t.random += 0x9E3779B97F4A7C15
	return mix(t.random, t.random^0xBF58476D1CE4E5B9)
}

// drawSkip chooses a random gap, so that periodic traffic cannot bias the sample.
func (t *readSamples) drawSkip() { t.skip = int32(t.next() % (2<<t.shift - 1)) }

func (t *readSamples) halve() {
	kept := t.list[:0]
	for i := range t.list {
		if t.next()&1 == 0 {
			kept = append(kept, t.list[i])
		}
	}
	t.list, t.shift = kept, min(t.shift+1, maxReadShift)
}

// TakeReads moves a stripe's sampled lookups into buf. Each of them represents weight lookups.
func (ks *Keyspace) TakeReads(stripe int, buf []SampledRead) (list []SampledRead, weight float64) {
	s := &ks.stripes[stripe]
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.reads
	list, weight = append(buf[:0], t.list...), float64(uint64(1)<<t.shift)
	for n := len(list); t.shift > 0 && n < cap(t.list)/4; n *= 2 {
		t.shift--
		t.drawSkip()
	}
	t.list = t.list[:0]
	return list, weight
}
