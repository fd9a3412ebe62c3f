package replica

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Checkpoint is a replica's content at a digest entry. It is the same on all replicas, and can be read while
// writes continue.
type Checkpoint struct {
	Asker  cluster.NodeID
	Number uint64 // chosen by Asker
	Index  uint64
	// Snapshot must be closed by the observer. It is nil if the partition is being copied.
	Snapshot *store.Snapshot
	Cutoff   int64  // ms; data that has expired by this time may already be deleted
	State    []byte // the replicated state other than keys
}

// checkpoint applies a digest entry. It must be called with applyMu held.
func (r *Replica) checkpoint(e *wire.Entry, d *pack.Reader) {
	c := &Checkpoint{Asker: cluster.NodeID(d.Text()), Number: d.U64(), Index: e.Index}
	if d.Bad {
		return
	}
	r.exec.beginLeaseEpoch(e.Epoch) // the leader may have begun it in a run that changed nothing
	if sn, err := r.snapshotKeys(); err == nil {
		now := max(r.Clock.Committed(), e.Now)
		r.compared, c.Snapshot, c.Cutoff = c.Number, sn, store.ExpiryCutoff(e.Version, now)
		c.State = r.Marks.Append(r.ledger.appendTx(binary.LittleEndian.AppendUint64(r.exec.replies.outline(nil), uint64(now))))
	}
	if !r.Observers.notify(Change{Kind: Checkpointed, Checkpoint: c}) && c.Snapshot != nil {
		c.Snapshot.Close()
	}
}

// outline appends the state that the cache's verdicts depend on. It omits the answers, because the order of a set's
// elements may differ between replicas.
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

// noteDecided records the transaction that a decide entry commits, because the prepared partitions may ask
// for its outcome. It ignores other entries.
func (r *Replica) noteDecided(e *wire.Entry, d *pack.Reader) {
	if e.Kind != wire.KindDecide {
		return
	}
	id, _, rest := e.Tx()
	*d = rest
	r.ledger.txMu.Lock()
	defer r.ledger.txMu.Unlock()
	if r.ledger.committed == nil {
		r.ledger.committed = map[int]wire.TxID{}
	}
	for range d.Uvarint() {
		if p := int(d.Uvarint()); !d.Bad && r.host.Layout().Beside(r.p).Has(p) {
			r.ledger.committed[p] = id
		}
	}
	r.History.recordTx(r.keysAfterAnswers(*d))
}
