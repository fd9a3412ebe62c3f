package pubsub

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/namespace"
)

// Subscriber is a client's subscriptions. The client's own thread changes them; what any
// goroutine may ask is said.
type Subscriber struct {
	// Namespace is the namespace of the names that the methods take and return. It must be set before the first Add.
	Namespace string

	// Databases gives the databases in those names their stored numbers. It must be set before the first Add.
	Databases namespace.Databases

	// Shown, if set, returns the numbers that the client expects in messages. It must be set before the first Add,
	// and is called with locks held.
	Shown func() namespace.Databases

	// MayUse, if set, selects the databases whose notification channels the client receives. It must be set before
	// the first Add, and is called with locks held.
	MayUse func(db int) bool

	// AcceptsEvent, if set, selects keyspace notifications by the node that produced them, which is
	// empty for this node. It must be set before the first Add, and is called with locks held.
	AcceptsEvent func(origin string) bool

	// OnGap, if set, is called when the client has missed a message, or may have if known is false. It returns false
	// if the client still wants that message. It must be set before the first Add. Any goroutine may call it.
	OnGap func(known bool) (closed bool)

	hub    *Hub
	to     Client
	names  [kinds]map[string]struct{}
	counts [kinds]atomic.Int32 // their sizes
	bytes  atomic.Int64        // what they take
}

// NewSubscriber returns the subscriptions of a client, which has none yet.
func (h *Hub) NewSubscriber(c Client) *Subscriber {
	s := &Subscriber{hub: h, to: c}
	for k := range s.names {
		s.names[k] = map[string]struct{}{}
	}
	return s
}

// cost is what listening to one channel takes, about: measured with a million patterns,
// 330 bytes each besides the name.
func cost(name string) int64 { return int64(len(name)) + 330 }

func (s *Subscriber) charge(delta int64) {
	s.bytes.Add(delta)
	s.hub.o.Charge(delta)
}

// Add begins to listen, if the client does not yet.
func (s *Subscriber) Add(k Kind, name string) {
	if _, there := s.names[k][name]; there {
		return
	}
	s.names[k][name] = struct{}{}
	s.counts[k].Add(1)
	s.charge(cost(name))
	s.hub.occupancy.add()
	name = s.qualify(k, name)
	s.hub.roll(k).add(name, s)
	s.hub.reporters.changed(topic{k, name})
}

// Remove ceases to listen. What is sent before it returns may still be on its way.
func (s *Subscriber) Remove(k Kind, name string) {
	if _, there := s.names[k][name]; !there {
		return
	}
	delete(s.names[k], name)
	s.counts[k].Add(-1)
	qualified := s.qualify(k, name)
	s.hub.roll(k).remove(qualified, s)
	s.hub.reporters.changed(topic{k, qualified})
	s.hub.occupancy.subscriptions.Add(-1)
	s.charge(-cost(name))
}

// Close ends all subscriptions.
func (s *Subscriber) Close() {
	for k := range kinds {
		for name := range s.names[k] { // order: all go
			s.Remove(k, name)
		}
	}
}

// Names are what the client listens to, sorted.
func (s *Subscriber) Names(k Kind) []string { return slices.Sorted(maps.Keys(s.names[k])) }

// Listens tells whether the client listens to a name. Any goroutine may ask.
func (s *Subscriber) Listens(k Kind, name string) bool {
	return s.hub.roll(k).has(s.qualify(k, name), s)
}

// Count is to how many names the client listens. Any goroutine may ask.
func (s *Subscriber) Count(k Kind) int { return int(s.counts[k].Load()) }

// BytesWith returns what Bytes would be after adding the given names.
func (s *Subscriber) BytesWith(k Kind, names [][]byte) int64 {
	n := s.Bytes()
	for _, name := range names {
		if _, there := s.names[k][string(name)]; !there {
			n += cost(string(name))
		}
	}
	return n
}

// Bytes is what the subscriptions take. Any goroutine may ask.
func (s *Subscriber) Bytes() int64 { return s.bytes.Load() }
