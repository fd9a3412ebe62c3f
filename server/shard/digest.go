package shard

import (
	"encoding/binary"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/store"
)

// All replicas of a partition have the same content after the same entry. An entry of
// its own has each of them sum up what it has at that very place of the log: it marks
// the state, as for a snapshot, and reads it while writes go on. The leader compares
// (verify.go).

// digest is the sum of a partition's content after an entry.
type digest struct {
	keys    uint64
	content uint64 // of the keys and their values
	rest    uint64 // of the leases' ledger, the reply cache and the time
}

// digests is this node's part in comparing replicas.
type digests struct {
	number atomic.Uint64 // of the last comparison
	found  atomic.Uint64 // replicas that differed, of partitions led here

	mu    sync.Mutex
	asked map[uint64]chan digestAnswer // guarded by mu; comparisons in flight here
	tasks host.Tasks
}

// digestAnswer is what a replica answers.
type digestAnswer struct {
	node  cluster.NodeID
	index uint64
	sum   digest
	ok    bool // false: it could not read its state, for that is being copied
}

// Observe computes the digest of a checkpoint in the background, and sends it to the node that asked.
func (l *Log) Observe(change Change) {
	c := change.Checkpoint
	started := l.digests.tasks.Go(func() {
		answer := digestAnswer{index: c.Index}
		if c.Snapshot != nil {
			sum, err := sumUp(c.Snapshot, c.Cutoff, c.State)
			c.Snapshot.Close() // first, because the next checkpoint may follow the answer immediately
			answer.sum, answer.ok = sum, err == nil
		}
		l.sendDigest(c.Asker, c.Number, answer)
	})
	if !started && c.Snapshot != nil {
		c.Snapshot.Close()
	}
}

// sumUp reads a snapshot, without what has expired until past.
func sumUp(sn *store.Snapshot, past int64, head []byte) (digest, error) {
	rest := xxhash.New()
	rest.Write(head) //nolint:errcheck // never fails
	sn.EachLedger(func(state []byte) { rest.Write(state) })
	d := rdb.Digest{Now: past}
	for n := 0; ; n++ {
		r, err := sn.Next()
		if err != nil {
			return digest{}, err
		}
		if r == nil {
			return digest{d.Keys, d.Sum, rest.Sum64()}, nil
		}
		if !sn.IsStage(r) { // an incomplete value cannot be read
			d.Add(r)
		}
		if n%256 == 255 {
			runtime.Gosched() // who has work goes first
		}
	}
}

// sendDigest brings a sum to whoever asked for it.
func (l *Log) sendDigest(asker cluster.NodeID, number uint64, t digestAnswer) {
	if asker == l.host.Cluster.ID() {
		t.node = asker
		l.addDigest(number, t)
		return
	}
	b := binary.LittleEndian.AppendUint64(nil, number)
	b = binary.LittleEndian.AppendUint64(b, t.index)
	b = pack.AppendFlag(b, t.ok)
	for _, n := range []uint64{t.sum.keys, t.sum.content, t.sum.rest} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	l.host.Cluster.Cast(asker, host.CastDigest, b)
}

func (l *Log) serveDigest(from cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	number := d.U64()
	t := digestAnswer{node: from, index: d.U64(), ok: d.Byte() != 0, sum: digest{d.U64(), d.U64(), d.U64()}}
	if !d.Bad {
		l.addDigest(number, t)
	}
}

// addDigest takes in what a replica tells.
func (l *Log) addDigest(number uint64, t digestAnswer) {
	l.digests.mu.Lock()
	defer l.digests.mu.Unlock()
	select {
	case l.digests.asked[number] <- t: // nobody waits any more: no channel
	default:
	}
}

func (l *Log) serveDiffers(_ cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	p, number := d.Uvarint(), d.U64()
	if d.Bad || !l.host.Layout().Has(int(p)) {
		return
	}
	l.digests.tasks.Go(func() { l.parts[p].Rebuild(number) })
}

// verifyLooks is how often a leader tries to propose a digest while others propose.
const verifyLooks = time.Millisecond
