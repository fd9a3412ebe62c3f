// Package tracing implements TRACE, through which cached trace collects the accesses to a sample of a node's keys.
//
// The client polls a buffer of limited size. A slow client therefore loses events, which are counted,
// and never delays a command.
package tracing

import (
	"crypto/rand"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

const (
	maxTraces   = 2
	maxBytes    = 4 << 20 // per trace
	eventBytes  = 128     // in the buffer and in the reply
	idleTimeout = 30 * time.Second
)

// Traces holds a node's running traces. The zero value is empty.
type Traces struct {
	mu   sync.Mutex
	byID map[string]*trace
}

type trace struct {
	tap     *store.Tap
	idle    *time.Timer
	lookups int64 // the node's hits and misses at the last read
}

func (ts *Traces) start(ks *store.Keyspace, rate float64, names bool) (id string, err error) {
	size := maxBytes
	if limit := ks.MaxMemory(); limit > 0 {
		size = int(min(reserve.SharedTable.Of(limit), maxBytes))
	}
	o := store.TapOptions{Rate: rate, Buffer: size / eventBytes}
	if names {
		o.Buffer, o.KeyBytes = o.Buffer/2, size/4
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if len(ts.byID) >= maxTraces {
		return "", errTooMany
	}
	if ts.byID == nil {
		ts.byID = map[string]*trace{}
	}
	name := rand.Text()
	ts.byID[name] = &trace{tap: ks.OpenTap(o), lookups: lookups(ks), idle: time.AfterFunc(idleTimeout, func() { ts.stop(name) })}
	return name, nil
}

// take returns the events since the last call, and the number of reads of all keys in that time.
func (ts *Traces) take(ks *store.Keyspace, id string) (events []store.Access, dropped, reads int64, err error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.byID[id]
	if t == nil {
		return nil, 0, 0, errUnknown
	}
	t.idle.Reset(idleTimeout)
	events, dropped = t.tap.Take(nil)
	total := lookups(ks)
	reads, t.lookups = max(total-t.lookups, 0), total // CONFIG RESETSTAT lowers the total
	return events, dropped, reads, nil
}

func (ts *Traces) stop(id string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.byID[id]; t != nil {
		t.idle.Stop()
		t.tap.Close()
		delete(ts.byID, id)
	}
}

func lookups(ks *store.Keyspace) int64 {
	s := ks.Stats()
	return s.Hits + s.Misses
}
