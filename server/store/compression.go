package store

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/codec"
)

// CompressionMode selects which strings are compressed.
type CompressionMode uint32

// The compression modes.
const (
	CompressionOff    CompressionMode = iota // compressed values stay compressed
	CompressionOn                            // CompressStep compresses the values that benefit
	CompressionForced                        // for tests: every write compresses its value, even if the value grows
)

const (
	minCompressible = 64
	maxCompressible = 256 << 10 // reading any part of a value decodes all of it
	minSavingShare  = 8         // a value must shrink by an eighth

	// A write compresses its own value if it is replayAge ms old, or if the node is urgentExcess bytes over its limit.
	replayAge    = 2000
	urgentExcess = 512 << 10

	forcedSampleBytes = 2 << 10 // lets short tests use dictionaries
	maxDictionaries   = 128     // no more are trained while this many are in use
)

// compression is the keyspace's compressor. Its lock may be taken while a stripe is locked.
type compression struct {
	mode         atomic.Uint32
	replayBefore atomic.Int64  // ms; a write with an earlier time comes from a log
	epoch        atomic.Uint32 // counts FLUSHALLs
	current      atomic.Pointer[dictionary]
	dictionaries atomic.Int64
	charged      atomic.Int64

	mu      sync.Mutex
	encoder *codec.Encoder // nil until the first value
	trainer codec.Trainer

	sweeper sweeper
}

// stripeCompression is the compression state of a stripe's heap.
type stripeCompression struct {
	dictionaries *dictionaryTable
	saved        int64 // the part of dataset that takes no memory
	lastExpanded entryRef
	lastPass     passRecord
	hotValues
}

// CompressionStats describes the compressed values of a keyspace.
type CompressionStats struct {
	Values       int64
	PlainBytes   int64 // of those values before compression
	Saved        int64 // the part of Memory.Dataset that takes no memory
	HotBytes     int64 // of values that were expanded because they are read often
	Dictionaries int64
	Overhead     int64 // part of Memory.External: dictionaries, the sample and the encoder
}

func (c *CompressionStats) add(s *stripe) {
	c.Saved += s.saved
	c.HotBytes += s.hotBytes
	for _, slot := range s.dictionaries.slots {
		c.Values += slot.values
		c.PlainBytes += slot.plainBytes
	}
}

// SetCompression changes the mode at the given time in ms.
func (ks *Keyspace) SetCompression(mode CompressionMode, now int64) {
	ks.compression.replayBefore.Store(now)
	if ks.compression.mode.Swap(uint32(mode)) != uint32(mode) {
		ks.dropEncoder(false)
	}
}

// Compression returns the mode.
func (ks *Keyspace) Compression() CompressionMode { return CompressionMode(ks.compression.mode.Load()) }

// Saved returns the bytes that compression saves. It lags as Over does.
func (ks *Keyspace) Saved() int64 { return ks.saved.Load() }

// PartitionSaved returns the part of PartitionSize that takes no memory on this node.
func (ks *Keyspace) PartitionSaved(p int) int64 { return ks.partitionSaved[p].Load() }

func (ks *Keyspace) chargeCompression(delta int64) {
	if delta != 0 {
		ks.compression.charged.Add(delta)
		ks.Charge(reserve.Compression, delta)
	}
}

// dropEncoder frees the encoder with its dictionary and sample. After a flush, it also starts a new epoch.
func (ks *Keyspace) dropEncoder(flushed bool) {
	c := &ks.compression
	c.mu.Lock()
	defer c.mu.Unlock()
	if flushed {
		c.epoch.Add(1)
	}
	if c.encoder != nil {
		ks.chargeCompression(-int64(codec.EncoderBytes + c.trainer.Bytes()))
		ks.holdDictionary(c.current.Swap(nil), -1)
		c.encoder, c.trainer = nil, codec.Trainer{}
	}
}

// encodeRequest is a payload to compress.
type encodeRequest struct {
	payload []byte
	leased  bool
	sample  bool   // the payload is new, so it may train the next dictionary
	epoch   uint32 // when the payload was read
	effort  codec.Effort
}

// encode returns the stored form of a payload, reusing buf. The dictionary is nil if compression was turned off
// or the payload was flushed in the meantime.
func (ks *Keyspace) encode(buf []byte, r encodeRequest) ([]byte, *dictionary) {
	c := &ks.compression
	c.mu.Lock()
	defer c.mu.Unlock()
	if ks.Compression() == CompressionOff || r.epoch != c.epoch.Load() {
		return buf, nil
	}
	if c.encoder == nil {
		c.encoder, c.trainer.SampleSize = new(codec.Encoder), codec.SampleBytes
		if ks.Compression() == CompressionForced {
			c.trainer.SampleSize = forcedSampleBytes
		}
		ks.chargeCompression(codec.EncoderBytes)
		ks.useDictionary(nil)
	}
	stored, d := appendCompressed(buf[:0], r.payload, r.leased, c.encoder, r.effort), c.current.Load()
	if r.sample && c.dictionaries.Load() < maxDictionaries {
		before, header := c.trainer.Bytes(), leaseLen(r.payload, r.leased)
		if trained := c.trainer.Observe(c.encoder, r.payload[header:], len(stored)-header); trained != nil {
			ks.useDictionary(trained)
		}
		ks.chargeCompression(int64(c.trainer.Bytes() - before))
	}
	return stored, d
}

// useDictionary records the encoder's new dictionary. The compressor must be locked.
func (ks *Keyspace) useDictionary(bytes []byte) {
	c := &ks.compression
	d := &dictionary{bytes: bytes, epoch: c.epoch.Load()}
	ks.holdDictionary(d, 1)
	if old := c.current.Swap(d); old != nil {
		ks.holdDictionary(old, -1)
		c.sweeper.reviewDue.Store(true)
	}
}

// mayCompress reports whether an entry is an uncompressed string of a suitable length.
func (s *stripe) mayCompress(e entry) bool {
	if e.kind() != String || e[0]&formBits == intString || e.compressed() || outside(e) > 0 {
		return false
	}
	payload := s.value(e)
	n := len(payload) - leaseLen(payload, e.leased())
	return n <= maxCompressible && (n >= minCompressible || n > 0 && s.ks.Compression() == CompressionForced)
}

func (ks *Keyspace) savesEnough(stored []byte) bool {
	n := plainLen(stored)
	return len(stored) <= n-n/minSavingShare || ks.Compression() == CompressionForced
}

// putString stores the payload of a string.
func (db *DB) putString(key []byte, sh *shape, payload []byte) {
	sh.filled = len(payload) == sh.valLen
	s, handle := db.put(key, sh)
	copy(s.value(s.heap.Bytes(handle)), payload)
	if s.ks.Compression() != CompressionOff {
		db.v.compressIfUrgent(s, handle)
	}
}

// compressIfUrgent compresses an entry that cannot wait for CompressStep. A replayed log holds more than fits
// uncompressed, and a replica cannot refuse a write when it is over its limit.
func (v *view) compressIfUrgent(s *stripe, handle uint32) {
	if v.loading || v.now < v.ks.compression.replayBefore.Load() {
		v.compressAfterUnlock(s, handle)
	} else if v.ks.Over() > urgentExcess || v.ks.Compression() == CompressionForced {
		v.compress(s, handle, codec.Fast)
	}
}

// SetLoading tells the view whether its writes come from a snapshot, and must be compressed immediately.
func (db *DB) SetLoading(loading bool) { db.v.loading = loading }

func (v *view) compress(s *stripe, handle uint32, effort codec.Effort) {
	e := entry(s.heap.Bytes(handle))
	if !s.awaitsCompression(e) {
		return
	}
	buf := plainBufferPool.Get().(*plainBuffers)
	defer plainBufferPool.Put(buf)
	stored, d := v.ks.encode(buf.last, encodeRequest{
		payload: s.value(e), leased: e.leased(), sample: true, epoch: v.ks.compression.epoch.Load(), effort: effort,
	})
	buf.last = stored
	v.storeEncoded(s, handle, stored, d)
}

// awaitsCompression reports whether an entry may be compressed and has not been encoded yet.
func (s *stripe) awaitsCompression(e entry) bool {
	return e.state() == 0 && s.mayCompress(e) && !s.isMark(e)
}

// storeEncoded replaces a value by the result of encode, or marks it as incompressible.
func (v *view) storeEncoded(s *stripe, handle uint32, stored []byte, d *dictionary) {
	switch {
	case d == nil:
	case v.ks.savesEnough(stored):
		v.storeAs(s, handle, isCompressed, stored, d)
	default:
		entry(s.heap.Bytes(handle)).setState(incompressible)
	}
}
