package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
)

// This file connects the replicas during a move. See cluster/COLOCATION.md.

var _ cluster.Colocator = (*Log)(nil)

// maxClockWait is how far the last partition's time may be behind that of a partition whose keys it receives.
const maxClockWait = time.Second

// MeasureKeys implements cluster.Colocator.
func (l *Log) MeasureKeys(ctx context.Context, p int, rules *layout.Rules) (map[string]cluster.KeySize, error) {
	if !l.replicas[p].Leads() {
		return nil, errors.New("its leader has changed")
	}
	db, present, sizes := l.Keyspace.View(), l.Layout().Rules(), map[string]cluster.KeySize{}
	db.RestrictTo(p)
	for batch := range db.Entries(func(key []byte) bool { return rules.Match(key) && !present.Match(key) }) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for _, name := range batch {
			rule, size := rules.RuleOf(name.Key), cluster.KeySize{Bytes: name.Bytes}
			if !name.Mark {
				size.Keys = 1
			}
			sizes[rule] = sizes[rule].Plus(size)
		}
	}
	return sizes, nil
}

// CopyKeys implements cluster.Colocator. It sends one host.CallImport message at a time:
//
//	request: memory | time of the source | body of the entry, or nothing to request a mirror sweep
//	answer:  log index, or 0 | error text
func (l *Log) CopyKeys(ctx context.Context, p int, c meta.Colocation) (index uint64, err error) {
	send := func(piece []byte, memory, now int64) error {
		answers := make(chan []byte, 1)
		body := pack.AppendLong(pack.AppendUvarints(nil, uint64(memory), uint64(now)), piece)
		l.Cluster.CallAsync(l.Leader(l.Layout().Last()), host.CallImport, body, func(answer []byte, err error) {
			if err != nil {
				answer = importRefusal("the leader of the last partition does not respond")
			}
			answers <- host.Retain(answer)
		})
		select {
		case <-ctx.Done():
			return ctx.Err()
		case answer := <-answers:
			d := pack.Reader{Rest: answer}
			if index = d.Uvarint(); index == 0 {
				return errors.New("cannot copy its keys: " + string(d.Rest))
			}
			return nil
		}
	}
	r := l.replicas[p]
	if err = r.Export(ctx, c, send); err == nil && p != l.Layout().Last() && r.Marks.OwesSweep(r.Clock.Now()) {
		err = send(nil, 0, 0)
	}
	return index, err
}

func importRefusal(why string) []byte { return append([]byte{0}, why...) }

func (l *Log) serveImport(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d, last := pack.Reader{Rest: host.Retain(body)}, l.replicas[l.Layout().Last()]
	memory, now := int64(d.Uvarint()), int64(d.Uvarint())
	behind := time.Duration(now-last.Clock.Now()) * time.Millisecond
	if d.Bad || behind > maxClockWait {
		reply(importRefusal("the clocks of the nodes differ"))
		return
	}
	l.Go(func() {
		if len(d.Rest) == 0 {
			reply(l.inheritSweep())
			return
		}
		time.Sleep(behind) // a key that has expired in its source must not reappear
		last.Import(d.Rest, memory, func(err error) {
			switch {
			case errors.Is(err, protocol.ErrOOM):
				reply(importRefusal("the nodes of the last partition have too little free memory"))
			case err != nil:
				reply(importRefusal(err.Error()))
			default:
				reply(binary.AppendUvarint(nil, last.LastIndex()))
			}
		})
	})
}

// inheritSweep logs that the last partition's mirrors must sweep, and returns the answer to host.CallImport.
func (l *Log) inheritSweep() []byte {
	const attempts, interval = 200, 5 * time.Millisecond
	last := l.replicas[l.Layout().Last()]
	update, applied := last.Marks.SweepUpdate()
	for i := 0; i < attempts && last.Leads(); i++ {
		last.ProposeMirrors(update)
		if time.Sleep(interval); applied() {
			return binary.AppendUvarint(nil, last.LastIndex())
		}
	}
	return importRefusal("the last partition cannot log the state of the mirrors")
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
