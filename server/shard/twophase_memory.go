package shard

import (
	"bytes"
	"encoding/binary"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
)

// Before a transaction copies large values between partitions, every replica of its partitions frees memory for
// them (callRoom, whose body is their size). The partitions stay locked, so the sources cannot be evicted.

const (
	// copiesInTransit counts a value at its destination: in the message, in the log entry and in the keyspace.
	copiesInTransit = 3
	// Memory is freed for values of up to 1/transitShare of maxmemory.
	transitShare = 8
	// roomWithin bounds the wait for the replicas, so that other transactions still get their turn.
	roomWithin = turnWithin * 3 / 4
)

// retain returns a message or a log entry that stays valid after its handler has returned.
func retain(b []byte) []byte {
	if len(b) > cluster.RecycleLimit {
		return b
	}
	return bytes.Clone(b)
}

// transitMemory returns the memory to free for copying values of the given size.
func (l *Log) transitMemory(valueBytes uint64) int64 {
	return copiesInTransit * int64(min(valueBytes, uint64(l.ks.MaxMemory()/transitShare)))
}

// roomMaker returns makeRoom, or nil if freeing memory is unnecessary or impossible.
func (co *coordinator) roomMaker() func(valueBytes int64) {
	l := co.log
	limit := l.ks.MaxMemory()
	if limit == 0 || !l.ks.Evicts() || -l.ks.Over() > l.transitMemory(uint64(limit)) || l.cluster.Feature() < meta.FeatureRelease6 {
		return nil
	}
	return co.makeRoom
}

// makeRoom asks the replicas to free memory. The transaction continues even if one of them fails to.
func (co *coordinator) makeRoom(valueBytes int64) {
	l := co.log
	nodes := map[cluster.NodeID]bool{}
	body := binary.AppendUvarint(nil, uint64(valueBytes))
	for p, part := range l.cluster.Topology().Partitions {
		for _, r := range part.Replicas {
			if (p == co.id.Home || co.holds(p)) && (r.Node == l.cluster.ID() || l.cluster.Responds(r.Node)) {
				nodes[r.Node] = true
			}
		}
	}
	answered := make(chan struct{}, len(nodes))
	for node := range nodes { // order: the calls are concurrent
		l.cluster.CallAsync(node, callRoom, body, func([]byte, error) { answered <- struct{}{} })
	}
	wait := func() {
		late := time.After(roomWithin)
		for range len(nodes) {
			select {
			case <-answered:
			case <-late:
				return
			}
		}
	}
	if !co.turn.yield(wait) {
		co.lose()
	}
}

// roomRequests serves one callRoom at a time, because the sum of concurrent ones could empty the cache.
type roomRequests struct{ mu sync.Mutex }

// freeMemory evicts until need more bytes fit, unless the request has waited too long for its turn.
func (l *Log) freeMemory(need int64, received time.Time) {
	l.rooms.mu.Lock()
	defer l.rooms.mu.Unlock()
	if time.Since(received) < roomWithin {
		l.ks.MakeRoom(need, true)
	}
}

// serveRoom frees memory for a transaction's copies, and then answers.
func (l *Log) serveRoom(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	need, received := l.transitMemory(d.Uvarint()), time.Now()
	serve := func() {
		l.freeMemory(need, received)
		reply(nil)
	}
	if d.Bad || need == 0 || !l.up.Load() || !l.background.begin(serve) {
		reply(nil)
	}
}
