package fsm

import (
	"encoding/binary"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Checkpoint is a replica's content at a digest entry. It is the same on all replicas, and can be read while
// writes continue.
type Checkpoint struct {
	Asker  string // ID of a node
	Number uint64 // chosen by Asker
	Index  uint64
	// Snapshot must be closed by the observer. It is nil if the partition is being copied.
	Snapshot *store.Snapshot
	Cutoff   int64  // ms; data that has expired by this time may already be deleted
	State    []byte // the replicated state other than keys
}

// checkpoint applies a digest entry.
func (m *Machine) checkpoint(e *wire.Entry, d *pack.Reader) {
	c := &Checkpoint{Asker: d.Text(), Number: d.U64(), Index: e.Index}
	if d.Bad {
		return
	}
	m.beginLeaseEpoch(e.Epoch) // the leader may have begun it in a run that changed nothing
	if sn, err := m.snapshotKeys(); err == nil {
		now := max(m.Time(), e.Now)
		m.compared, c.Snapshot, c.Cutoff = c.Number, sn, store.ExpiryCutoff(e.Version, now)
		c.State = m.marks.Append(m.appendTx(binary.LittleEndian.AppendUint64(m.replies.outline(nil), uint64(now))))
	}
	if !m.observers.Notify(Change{Kind: Checkpointed, Checkpoint: c}) && c.Snapshot != nil {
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
