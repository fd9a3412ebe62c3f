package store

import "github.com/cachedserver/cached/server/store/codec"

// Replay and loading compress every value that they write, and all partitions share one encoder. If they waited
// for the encoder with their stripes locked, every stripe would be locked nearly all the time, and readers of
// statistics would wait for seconds. A view therefore copies such values, and encodes them in Unlock.

// maxPendingBytes limits the values that one view leaves uncompressed. Further values are encoded under the lock.
const maxPendingBytes = maxCompressible

// pendingValue is a value that Unlock will compress.
type pendingValue struct {
	candidate
	stripe *stripe
	epoch  uint32
}

// pendingValues are the values that a view has written since the last Unlock.
type pendingValues struct {
	list  []pendingValue
	bytes int
}

// CompressionPending reports whether Unlock has values to compress. A caller that runs several commands under
// one lock should then unlock before the next command.
func (db *DB) CompressionPending() bool { return len(db.v.pending.list) > 0 }

// compressAfterUnlock is compress for replayed and loaded values.
func (v *view) compressAfterUnlock(s *stripe, handle uint32) {
	e := entry(s.heap.Bytes(handle))
	if !s.awaitsCompression(e) {
		return
	}
	if !v.holds(s, s.number) || v.pending.bytes >= maxPendingBytes {
		v.compress(s, handle, replayEffort)
		return
	}
	c := s.candidate(s.refer(handle, e), e)
	c.stored = append([]byte(nil), c.stored...)
	v.pending.list = append(v.pending.list, pendingValue{c, s, v.ks.compression.epoch.Load()})
	v.pending.bytes += len(c.stored)
}

// replayEffort leaves a margin, which makes up for a dictionary that is worse than the last one.
const replayEffort = codec.Thorough

// compressPending compresses the pending values that have not changed. The view holds no stripe.
func (v *view) compressPending() {
	buf := plainBufferPool.Get().(*plainBuffers)
	defer plainBufferPool.Put(buf)
	for _, p := range v.pending.list {
		stored, d := v.ks.encode(buf.last, encodeRequest{payload: p.stored, leased: p.leased, sample: true, epoch: p.epoch, effort: replayEffort})
		buf.last = stored
		p.stripe.mu.Lock()
		if e := p.stripe.resolve(p.entryRef); p.stripe.unchanged(e, p.candidate) {
			v.storeEncoded(p.stripe, p.handle, stored, d)
		}
		p.stripe.mu.Unlock()
	}
	clear(v.pending.list)
	v.pending = pendingValues{list: v.pending.list[:0]}
}
