package host

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// A request that was planned for the unsplit partition must not reach partition 0 after the split, because it may
// name the keys of other partitions. The same holds across a move of keys. So requests are counted, and both wait
// until there are none. Messages between nodes carry the layout in their kind, because they can be delayed for any time.
// The split of the cache changes Stamp and UsageKind instead, because durable partitions need their other messages.

const (
	// unsplitKind is added to the kind of a message in the unsplit layout.
	unsplitKind = 128
	// sealed is added to Host.requests while no request may begin.
	sealed = math.MinInt64 / 2
)

// Pass counts a request until Leave. The zero value counts nothing.
type Pass struct{ requests *atomic.Int64 }

// Leave ends the request. Further calls do nothing.
func (p *Pass) Leave() {
	if p.requests != nil {
		p.requests.Add(-1)
		p.requests = nil
	}
}

// Enter keeps the layout unchanged until the pass is left. It waits while the node is sealed, and returns false
// after the request timeout.
func (h *Host) Enter() (Pass, bool) {
	for waited := time.Duration(0); ; waited += time.Millisecond {
		if pass, ok := h.TryEnter(); ok || waited > h.RequestTimeout || h.Closed() || h.Abandoned() {
			return pass, ok
		}
		time.Sleep(time.Millisecond)
	}
}

// TryEnter is Enter without waiting.
func (h *Host) TryEnter() (Pass, bool) {
	if h.requests.Add(1) < 0 {
		h.requests.Add(-1)
		return Pass{}, false
	}
	return Pass{&h.requests}, true
}

// TrySeal keeps requests from beginning. It returns false if some are in progress.
func (h *Host) TrySeal() bool { return h.Sealed() || h.requests.CompareAndSwap(0, sealed) }

// Sealed reports whether Enter would wait.
func (h *Host) Sealed() bool { return h.requests.Load() < 0 }

// Unseal undoes TrySeal. Calls of the two methods must not overlap.
func (h *Host) Unseal() {
	if h.Sealed() {
		h.requests.Add(-sealed)
	}
}

// Kind returns the kind that a message has in the current layout.
func (h *Host) Kind(kind uint8) uint8 {
	if h.Layout().Durable().CanSplit() {
		return kind + unsplitKind
	}
	return kind
}

// UsageKind returns the kind of the memory reports in the current layout. A report about an unsplit cache must not be
// taken for that of its first child, which would seem to be 16 times too large.
func (h *Host) UsageKind() uint8 {
	if h.Layout().Cache().Count() > 1 {
		return h.Kind(CastSplitCacheUsage)
	}
	return h.Kind(CastUsage)
}

// CallAsync is Cluster.CallAsync for a message that depends on the layout.
func (h *Host) CallAsync(node cluster.NodeID, kind uint8, body []byte, done func([]byte, error)) {
	h.Cluster.CallAsync(node, h.Kind(kind), body, done)
}

// Cast is Cluster.Cast for a message that depends on the layout.
func (h *Host) Cast(node cluster.NodeID, kind uint8, body []byte) {
	h.Cluster.Cast(node, h.Kind(kind), body)
}

// Await is Cluster.Await for a message that depends on the layout.
func (h *Host) Await(kind uint8) {
	h.Cluster.Await(kind)
	h.Cluster.Await(kind + unsplitKind)
}

// Handle is Cluster.Handle for a message that depends on the layout. A message of another layout gets an empty reply.
func (h *Host) Handle(kind uint8, serve func(from cluster.NodeID, body []byte, reply func([]byte))) {
	isRequest := kind == CallBatches || kind == CallTransact || kind == CallGuard || kind == CallReceipt
	handler := func(unsplit bool) func(cluster.NodeID, []byte, func([]byte)) {
		return func(from cluster.NodeID, body []byte, reply func([]byte)) {
			pass, ok := Pass{}, true
			if isRequest || unsplit { // a move needs the other messages to finish transactions and to find memory
				pass, ok = h.TryEnter()
			}
			switch {
			case !ok || h.Layout().Durable().CanSplit() != unsplit:
				pass.Leave()
				reply(nil)
			case isRequest:
				serve(from, body, func(answer []byte) {
					h.requests.Add(-1)
					reply(answer)
				})
			default:
				serve(from, body, reply)
				pass.Leave()
			}
		}
	}
	h.Cluster.Handle(kind, handler(false))
	h.Cluster.Handle(kind+unsplitKind, handler(true))
}
