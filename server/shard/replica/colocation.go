package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/wire"
)

// This file has a partition's part in a move of keys to or from the last partition. See cluster/COLOCATION.md.

// pieceSize is the memory of the keys from which they are sent.
const pieceSize = 512 << 10

var errRetiming = errors.New("its clock is being corrected")

// moveEntry is a wire.KindImport, wire.KindSettle, wire.KindGuards or wire.KindEffects entry that waits in the queue.
type moveEntry struct {
	kind uint8
	body []byte
	// encode, if set, returns the body. It is called when all earlier entries are applied.
	encode func() []byte
}

// Settled reports whether the replica has applied the outcome of every move that this node knows. Otherwise it may
// lack keys or hold those of another partition, and serves nothing.
func (r *Replica) Settled() bool { return r.machine.Settled() >= r.host.Colocation().Decided }

// Settle makes a leader log the outcome of the last move, if its partition lacks it.
func (r *Replica) Settle() {
	if r.Settled() || !r.Leads() || r.settling.Swap(true) {
		return
	}
	c := r.host.Colocation()
	rules := c.Rules
	if r.host.Layout().KindOf(r.p) == layout.Cache {
		rules = nil
	}
	body := fsm.AppendMove(nil, c.Decided, rules)
	for _, db := range slices.Sorted(maps.Keys(c.Emptied)) {
		body = pack.AppendUvarints(body, uint64(db), c.Emptied[db])
	}
	r.push(r.moveRequest(wire.KindSettle, body, func(error) {
		r.evictedTo.Store(r.lastIndex.Load()) // followers learn of the commit from the next entry
		r.settling.Store(false)
	}), false)
}

// Piece is the body of an import entry for a partition.
type Piece struct {
	Partition int
	Body      []byte
	Memory    int64 // of its keys
}

// Export passes the keys that a pending move takes from this partition to send. targets lists the partitions that may
// receive some, in ascending order. All nodes must be sealed.
func (r *Replica) Export(ctx context.Context, c meta.Colocation, targets []int, send func(pieces []Piece, now int64) error) error {
	// Any write with an unknown outcome, and any prepared transaction, ends before this entry.
	if err := r.Drain(ctx); err != nil {
		return err
	}
	generation := r.Generation()
	switch {
	case r.AwaitsRetime():
		return errRetiming
	case !r.Settled() || generation&1 != 0:
		return errResynced
	case len(targets) == 0:
		return nil
	}
	db, term, l := r.host.Keyspace.View(), r.Term(), r.host.Layout().Beside(r.p)
	db.RestrictTo(r.p)
	during, err := l.During(c.Next, targets[0]) // the same for all targets
	if err != nil {
		return err
	}
	head := slices.Clip(binary.AppendUvarint(fsm.AppendMove(nil, c.Decided+1, during), r.host.Keyspace.LedgerNumber(r.p)))
	emptyPieces := func() (pieces []Piece) {
		for _, p := range targets {
			pieces = append(pieces, Piece{Partition: p, Body: head})
		}
		return pieces
	}
	pieces, memory := emptyPieces(), int64(0)
	for batch := range db.Misplaced(c.Next) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, name := range batch {
			i, found := slices.BinarySearch(targets, l.With(c.Next).Of(name.Key))
			if !found { // the attempt has ended, and the stored rules have changed again
				return errResynced
			}
			piece := &pieces[i]
			db.LockKey(name.Key)
			piece.Body, piece.Memory = fsm.AppendMovedKey(piece.Body, db, name), piece.Memory+name.Bytes
			db.Unlock()
			if memory += name.Bytes; memory < pieceSize {
				continue
			}
			if err := send(slices.DeleteFunc(pieces, func(p Piece) bool { return p.Memory == 0 }), r.Clock.Committed()); err != nil {
				return err
			}
			pieces, memory = emptyPieces(), 0
		}
	}
	if r.Generation() != generation || !r.Leads() || r.Term() != term {
		return errLeadershipLost
	}
	return send(pieces, r.Clock.Committed()) // even without keys, so that no lease token is reused
}

// Import logs a piece from Export, once there is memory for its keys.
func (r *Replica) Import(piece []byte, memory int64, done func(error)) {
	b := r.moveRequest(wire.KindImport, piece, done)
	b.Flags, b.growth = b.Flags|wire.FlagMemory, memory+memory/8
	switch {
	case !r.Leads() || !r.Settled():
		done(errLeadershipLost)
	case r.AwaitsRetime():
		done(errRetiming)
	case memory == 0 || r.admit(b):
		r.push(b, false)
	}
}

func (r *Replica) moveRequest(kind uint8, body []byte, done func(error)) *Request {
	return &Request{Batch: wire.Batch{Flags: wire.FlagWrites}, move: &moveEntry{kind: kind, body: body}, Deadline: r.host.Deadline(), Done: done}
}

func (r *Replica) proposeMove(pr *proposal) {
	b := pr.requests[0]
	if b.Has(wire.FlagNoMemory) {
		r.queue.untrack(pr)
		b.Done(protocol.ErrOOM)
		return
	}
	if b.move.encode != nil {
		b.move.body = b.move.encode()
	}
	e := r.head(b.move.kind, pr.proposalID)
	pr.entry = pack.AppendLong(e.AppendHead(nil), b.move.body)
	r.propose(pr, nil)
}
