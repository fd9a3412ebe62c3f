package replica

import (
	"bytes"
	"math"
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/command"
)

// HeldEvents keeps the keyspace events of a speculation until it ends. A run that is rolled back
// would otherwise announce changes that never happened, and announce them again when it is retried.
type HeldEvents struct {
	shared *Shared
	p      int

	mu      sync.Mutex // no other lock is taken while it is held
	holding bool
	list    []command.Event
	ends    []int // length of list after each run that made an entry
}

// allRuns is the argument of release for a speculation that is committed completely.
const allRuns = math.MaxInt

// Publish passes the keyspace event of a key to Hooks.Publish, once its change is committed.
func (h *HeldEvents) Publish(ev *command.Event) {
	if !h.hold(ev) {
		h.shared.Publish(ev)
	}
}

func (h *HeldEvents) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holding = true
}

// hold keeps a copy of ev and returns true, unless no speculation is open.
func (h *HeldEvents) hold(ev *command.Event) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.holding {
		return false
	}
	kept := *ev
	kept.Key, kept.Fields = bytes.Clone(ev.Key), slices.Clone(ev.Fields)
	for i, field := range kept.Fields {
		kept.Fields[i] = bytes.Clone(field)
	}
	h.list = append(h.list, kept)
	return true
}

func (h *HeldEvents) endRun() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ends = append(h.ends, len(h.list))
}

// release publishes the events of the first committed runs, and drops the rest. It must be
// called with applyMu held, which keeps the events of later changes behind them.
func (h *HeldEvents) release(committed int) {
	h.mu.Lock()
	list, held := h.list, h.holding
	if committed == 0 {
		list = nil
	} else if committed <= len(h.ends) {
		list = list[:h.ends[committed-1]]
	}
	h.holding, h.list, h.ends = false, nil, h.ends[:0]
	h.mu.Unlock()
	for i := range list {
		h.shared.Publish(&list[i])
	}
	if held {
		h.shared.Speculations.EndSpeculation(h.p)
	}
}

// doubt is called if a write of this node can commit after its leadership has ended. Only a leader publishes
// events, and the successor applies the write before it leads.
func (h *HeldEvents) doubt() {
	if h.shared.EventsInDoubt != nil {
		h.shared.EventsInDoubt()
	}
}

// SpeculationObserver is told which changes of a partition are still uncommitted.
type SpeculationObserver interface {
	BeginSpeculation(p int)
	EndRun(p int)    // the changes since the last call have become one entry
	CommitRun(p int) // the oldest such entry is committed, and the speculation continues
	EndSpeculation(p int)
}

type noObserver struct{}

func (noObserver) BeginSpeculation(int) {}
func (noObserver) EndRun(int)           {}
func (noObserver) CommitRun(int)        {}
func (noObserver) EndSpeculation(int)   {}
