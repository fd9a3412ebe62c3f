package shard

import (
	"encoding/binary"
	"errors"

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

// ProposeCheckpoint asks all replicas for a checkpoint. It returns false if the queue is busy. Otherwise failed
// receives any error of the proposal.
func (pt *partition) ProposeCheckpoint(number uint64, failed func(error)) bool {
	body := binary.LittleEndian.AppendUint64(pack.AppendBytes(nil, string(pt.log.host.Cluster.ID())), number)
	return pt.proposeUnqueued(wire.KindDigest, body, failed)
}

// checkpoint applies a digest entry. It must be called with applyMu held.
func (pt *partition) checkpoint(e *wire.Entry, d *pack.Reader) {
	c := &Checkpoint{Asker: cluster.NodeID(d.Text()), Number: d.U64(), Index: e.Index}
	if d.Bad {
		return
	}
	pt.beginLeaseEpoch(e.Epoch) // the leader may have begun it in a run that changed nothing
	if sn, err := pt.mark(); err == nil {
		now := max(pt.latestEntryTime.Load(), e.Now)
		pt.compared, c.Snapshot, c.Cutoff = c.Number, sn, store.ExpiryCutoff(e.Version, now)
		c.State = pt.appendMarks(pt.appendTx(binary.LittleEndian.AppendUint64(pt.replies.outline(nil), uint64(now))))
	}
	if !pt.Observers.notify(Change{Kind: Checkpointed, Checkpoint: c}) && c.Snapshot != nil {
		c.Snapshot.Close()
	}
}

// Rebuild requests a resync, unless the data has been replaced since the checkpoint with the given number.
func (pt *partition) Rebuild(number uint64) {
	pt.applyMu.Lock()
	same := pt.compared == number
	pt.applyMu.Unlock()
	if same {
		pt.breakDown(errDiffers)
	}
	pt.advance() // somebody may have found applyMu held
	pt.log.groupCommit.start()
}

// errDiffers is why a replica is made anew.
var errDiffers = errors.New("its data differs from the other replicas")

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
