package shard

import (
	"encoding/binary"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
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

// digestBody is the body of the entry: who wants to know, and the comparison's number.
func digestBody(asker cluster.NodeID, number uint64) []byte {
	return binary.LittleEndian.AppendUint64(pack.AppendBytes(nil, string(asker)), number)
}

// digest sums up the partition as it is after an entry, and tells who asked. Called
// with applyMu held; the reading is done elsewhere.
func (pt *partition) digest(e *wire.Entry, d *pack.Reader) {
	asker, number := cluster.NodeID(d.Text()), d.U64()
	if d.Bad {
		return
	}
	pt.beginLeaseEpoch(e.Epoch) // a leader that ran something ahead which changed nothing has begun it already
	l, index, version := pt.log, e.Index, e.Version
	now := max(pt.latestEntryTime.Load(), e.Now)
	sn, err := pt.mark()
	if err != nil {
		l.digests.tasks.Go(func() { l.sendDigest(asker, number, digestAnswer{index: index}) })
		return
	}
	pt.compared = number
	head := pt.appendMarks(pt.appendTx(binary.LittleEndian.AppendUint64(pt.replies.outline(nil), uint64(now))))
	read := func() {
		sum, err := sumUp(sn, store.ExpiryCutoff(version, now), head)
		sn.Close() // who is told may ask for the next at once
		l.sendDigest(asker, number, digestAnswer{index: index, sum: sum, ok: err == nil})
	}
	if !l.digests.tasks.Go(read) {
		sn.Close()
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

// outline is what a reply cache's verdicts depend on. Answers do not count: elements of a
// set may stand in another order in them.
func (w *replyCache) outline(dst []byte) []byte {
	for _, o := range w.origins {
		dst = binary.LittleEndian.AppendUint64(dst, o.origin)
		dst = binary.LittleEndian.AppendUint64(dst, o.floor)
		for _, slots := range [][]cachedReply{o.slots, o.transactions, o.long} {
			for i := range slots {
				dst = binary.LittleEndian.AppendUint64(dst, slots[i].seq)
			}
		}
	}
	return dst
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

// proposeDigest proposes the entry; false: it cannot be now, but soon. told gets what
// went wrong.
func (pt *partition) proposeDigest(number uint64, failed func(error)) (proposed bool) {
	pt.mu.Lock()
	if pt.working || !pt.takesEntry() {
		pt.mu.Unlock()
		return false
	}
	pr, now := pt.trackUnqueued()
	pt.mu.Unlock()
	e := pt.headAt(wire.KindDigest, pr.proposalID, now)
	pr.entry = append(e.AppendHead(nil), digestBody(pt.log.host.Cluster.ID(), number)...)
	pt.log.host.Cluster.Propose(pt.p, pr.entry, func(err error) {
		pr.failed(err)
		if err != nil {
			failed(err)
		}
	})
	return true
}

// errDiffers is why a replica is made anew.
var errDiffers = errors.New("its data differs from the other replicas")

func (l *Log) serveDiffers(_ cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	p, number := d.Uvarint(), d.U64()
	if d.Bad || !l.host.Layout().Has(int(p)) {
		return
	}
	l.digests.tasks.Go(func() { l.rebuildReplica(int(p), number) })
}

// rebuildReplica has this node's replica made anew, if it is still the one that was compared.
func (l *Log) rebuildReplica(p int, number uint64) {
	pt := &l.parts[p]
	pt.applyMu.Lock()
	same := pt.compared == number
	pt.applyMu.Unlock()
	if same {
		pt.breakDown(errDiffers)
	}
	pt.advance() // somebody may have found applyMu held
	l.groupCommit.start()
}

// verifyLooks is how often a leader tries to propose a digest while others propose.
const verifyLooks = time.Millisecond
