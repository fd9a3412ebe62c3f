package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/store"
)

// This file connects the replicas during a move. See cluster/COLOCATION.md.

var _ cluster.Releaser = (*Log)(nil)

// maxClockWait is how far a partition's time may be behind that of a partition whose keys it receives.
const maxClockWait = time.Second

var errLeaderChanged = errors.New("its leader has changed")

// MeasureKeys implements cluster.Colocator.
func (l *Log) MeasureKeys(ctx context.Context, p int, rules *layout.Rules) (map[string]cluster.KeySize, error) {
	present, sizes := l.Layout().Durable().Rules(), map[string]cluster.KeySize{}
	err := l.measure(ctx, p, func(key []byte) bool { return rules.Match(key) && !present.Match(key) }, func(name store.EntryName, size cluster.KeySize) {
		rule := rules.RuleOf(name.Key)
		if layout.IsUnrelated(rule, name.Key) {
			size.Unrelated = size.Keys
		}
		sizes[rule] = sizes[rule].Plus(size)
	})
	return sizes, err
}

// MeasureColocated implements cluster.Releaser.
func (l *Log) MeasureColocated(ctx context.Context, rules *layout.Rules) (all, evictable cluster.KeySize, err error) {
	err = l.measure(ctx, l.Layout().Durable().Last(), rules.Match, func(name store.EntryName, size cluster.KeySize) {
		if all = all.Plus(size); name.Evictable {
			evictable = evictable.Plus(size)
		}
	})
	return all, evictable, err
}

// measure visits the matching keys and marks of a partition that this node leads.
func (l *Log) measure(ctx context.Context, p int, match func(key []byte) bool, visit func(store.EntryName, cluster.KeySize)) error {
	if !l.replicas[p].Leads() {
		return errLeaderChanged
	}
	db := l.Keyspace.View()
	db.RestrictTo(p)
	for batch := range db.Entries(match) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, name := range batch {
			size := cluster.KeySize{Bytes: name.Bytes}
			if !name.Mark {
				size.Keys = 1
			}
			if name.Evictable && (l.Keyspace.IsCache(name.DB) || l.Keyspace.Policy() == "noeviction") { // then a prefix rule evicts it
				size.Cached = name.Bytes
			}
			visit(name, size)
		}
	}
	return nil
}

// DropColocated implements cluster.Releaser.
func (l *Log) DropColocated(ctx context.Context, rules *layout.Rules, bytes int64) error {
	r := l.replicas[l.Layout().Durable().Last()]
	if !r.Leads() || !r.Settled() {
		return errLeaderChanged
	}
	return r.DropEvictable(ctx, rules, bytes)
}

// CopyKeys implements cluster.Colocator.
func (l *Log) CopyKeys(ctx context.Context, p int, c meta.Colocation) (index uint64, err error) {
	last := l.Layout().Durable().Last()
	var targets []int
	if p != last && !c.Rules.Covers(c.Next) {
		targets = []int{last}
	}
	indexes, err := l.export(ctx, p, c, targets)
	return indexes[last], err
}

// ReleaseKeys implements cluster.Releaser.
func (l *Log) ReleaseKeys(ctx context.Context, c meta.Colocation) (indexes []uint64, err error) {
	last := l.Layout().Durable().Last()
	return l.export(ctx, last, c, l.Layout().Durable().AllExcept(last))
}

// export copies the keys that leave partition p to the targets. It returns, by partition, an index that covers the copies.
func (l *Log) export(ctx context.Context, p int, c meta.Colocation, targets []int) (indexes []uint64, err error) {
	indexes = make([]uint64, l.Layout().Durable().Count())
	send := func(pieces []replica.Piece, now int64) error { return l.sendPieces(ctx, pieces, now, indexes) }
	r := l.replicas[p]
	if err = r.Export(ctx, c, targets, send); err != nil || !r.Marks.OwesSweep(r.Clock.Now()) {
		return indexes, err
	}
	sweeps := make([]replica.Piece, len(targets))
	for i, target := range targets {
		sweeps[i].Partition = target
	}
	return indexes, send(sweeps, 0)
}

// sendPieces sends pieces to the leaders of different partitions concurrently, and records their indexes. The last
// partition gets a host.CallImport. The others get a host.CallRelease, whose request begins with the partition:
//
//	request: memory | time of the source | body of the entry, or nothing to request a mirror sweep
//	answer:  log index, or 0 | error text
func (l *Log) sendPieces(ctx context.Context, pieces []replica.Piece, now int64, indexes []uint64) error {
	answers := make([]chan []byte, len(pieces))
	for i, piece := range pieces {
		kind, head := uint8(host.CallImport), []byte(nil)
		if piece.Partition != l.Layout().Durable().Last() {
			kind, head = host.CallRelease, binary.AppendUvarint(nil, uint64(piece.Partition))
		}
		body := pack.AppendLong(pack.AppendUvarints(head, uint64(piece.Memory), uint64(now)), piece.Body)
		answers[i] = make(chan []byte, 1)
		l.Cluster.CallAsync(l.Leader(piece.Partition), kind, body, func(answer []byte, err error) {
			if err != nil {
				answer = importRefusal("its leader does not respond")
			}
			answers[i] <- host.Retain(answer)
		})
	}
	for i, piece := range pieces {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case answer := <-answers[i]:
			d := pack.Reader{Rest: answer}
			if indexes[piece.Partition] = d.Uvarint(); indexes[piece.Partition] == 0 {
				return fmt.Errorf("cannot copy keys to partition %d: %s", piece.Partition, d.Rest)
			}
		}
	}
	return nil
}

func importRefusal(why string) []byte { return append([]byte{0}, why...) }

func (l *Log) serveImport(_ cluster.NodeID, body []byte, reply func([]byte)) {
	l.importPiece(l.replicas[l.Layout().Durable().Last()], body, reply)
}

func (l *Log) serveRelease(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	if p := int(d.Uvarint()); d.Bad || !l.Layout().Durable().Has(p) {
		reply(importRefusal("it does not exist"))
	} else {
		l.importPiece(l.replicas[p], bytes.Clone(d.Rest), reply)
	}
}

func (l *Log) importPiece(r *replica.Replica, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: host.Retain(body)}
	memory, now := int64(d.Uvarint()), int64(d.Uvarint())
	behind := time.Duration(now-r.Clock.Now()) * time.Millisecond
	if d.Bad || behind > maxClockWait {
		reply(importRefusal("the clocks of the nodes differ"))
		return
	}
	l.Go(func() {
		if len(d.Rest) == 0 {
			reply(inheritSweep(r))
			return
		}
		time.Sleep(behind) // a key that has expired in its source must not reappear
		r.Import(d.Rest, memory, func(err error) {
			switch {
			case errors.Is(err, protocol.ErrOOM):
				reply(importRefusal("its nodes have too little free memory"))
			case err != nil:
				reply(importRefusal(err.Error()))
			default:
				reply(binary.AppendUvarint(nil, r.LastIndex()))
			}
		})
	})
}

// inheritSweep logs that a partition's mirrors must sweep, and returns the answer to host.CallImport.
func inheritSweep(r *replica.Replica) []byte {
	const attempts, interval = 200, 5 * time.Millisecond
	update, applied := r.Marks.SweepUpdate()
	for i := 0; i < attempts && r.Leads(); i++ {
		r.ProposeMirrors(update)
		if time.Sleep(interval); applied() {
			return binary.AppendUvarint(nil, r.LastIndex())
		}
	}
	return importRefusal("it cannot log the state of the mirrors")
}

// SetColocation implements cluster.Colocator.
func (l *Log) SetColocation(c meta.Colocation) {
	moved := c.Version != l.Colocation().Version
	if l.AdoptColocation(c); moved && l.o.Moved != nil {
		l.o.Moved()
	}
	for _, r := range l.replicas {
		r.Settle()
	}
}

// Settled implements cluster.Colocator.
func (l *Log) Settled(p int) bool { return l.replicas[p].Settled() }
