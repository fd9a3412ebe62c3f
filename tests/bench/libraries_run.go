package main

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

// runPattern starts operations for d, and returns their rate once all of them have finished.
func (p *endpoint) runPattern(l libraryPattern, d time.Duration) (outcome, error) {
	start := time.Now()
	w := &patternRun{operations: l.operations, wait: p.cluster == nil, end: start.Add(d),
		expander: expander{load: libraryKeys, payload: strings.Repeat("x", 200)}}
	if err := p.sockets[:libraryConns].send(w); err != nil {
		return outcome{}, errors.Join(err, p.connect(len(p.sockets)))
	}
	return outcome{rps: float64(w.finished) / time.Since(start).Seconds()}, nil
}

// patternRun is the loadgen.Workload of a libraryPattern. The Tag of a batch selects the operation's keys.
type patternRun struct {
	operations []libraryCall
	wait       bool // append WAIT 1 to each round trip that writes
	end        time.Time
	expander   expander
	encoded    texts
	remaining  [libraryConns]libraryCall // by connection
	finished   int
}

// Next starts a random operation.
func (w *patternRun) Next(b *loadgen.Batch) bool {
	if time.Now().After(w.end) {
		return false
	}
	w.remaining[b.Conn], b.Tag = w.operations[rand.IntN(len(w.operations))], rand.Int()
	w.encodeTrip(b)
	return true
}

// Answered continues the operation, or counts it.
func (w *patternRun) Answered(b *loadgen.Batch) {
	if len(w.remaining[b.Conn]) > 0 {
		w.encodeTrip(b)
	} else {
		w.finished++
	}
}

// Unsent is never called, because the run is a closed loop.
func (*patternRun) Unsent(time.Duration) {}

func (w *patternRun) encodeTrip(b *loadgen.Batch) {
	trip := w.remaining[b.Conn][0]
	w.remaining[b.Conn] = w.remaining[b.Conn][1:]
	w.encoded = texts{all: b.Out[:0], ends: w.encoded.ends[:0]}
	for _, command := range trip.commands {
		w.expander.encode(&w.encoded, command, b.Tag)
	}
	if w.wait && !trip.readOnly {
		w.expander.encode(&w.encoded, waitForReplica, 0)
	}
	b.Out, b.Expect, b.Nested = w.encoded.all, len(w.encoded.ends), true
}
