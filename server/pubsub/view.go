package pubsub

import (
	"slices"

	"github.com/cachedserver/cached/internal/namespace"
)

// View counts the subscribers of one node or of the whole cluster. It is valid for one command.
type View struct {
	hub    *Hub
	others []*table
}

// Local returns a view of this node's subscribers.
func (h *Hub) Local() View { return View{hub: h} }

// Cluster returns a view that includes the subscribers that other nodes have reported.
func (h *Hub) Cluster() View { return View{h, h.remotes.tables()} }

func channelKind(sharded bool) Kind {
	if sharded {
		return Shards
	}
	return Channels
}

// Publish sends a message to its subscribers on all nodes and returns how many of them are in the view.
func (v View) Publish(m Message) int { return v.hub.Publish(m) + v.remoteReceivers(m) }

// Receivers returns what Publish would, without sending the message.
func (v View) Receivers(m Message) int {
	n := v.hub.Count(m.Sharded, m.Channel) + v.remoteReceivers(m)
	if !m.Sharded {
		n += v.hub.patterns.receivers(m.Channel)
	}
	return n
}

func (v View) remoteReceivers(m Message) (n int) {
	for _, t := range v.others {
		n += t.counts[channelKind(m.Sharded)].get(m.Channel)
		if m.Sharded {
			continue
		}
		for _, pattern := range t.names(Patterns) {
			if matches([]byte(pattern), m.Channel) {
				n += t.counts[Patterns].get([]byte(pattern))
			}
		}
	}
	return n
}

// Count returns the number of subscribers of a channel, excluding those of patterns.
func (v View) Count(sharded bool, channel []byte) int {
	n := v.hub.Count(sharded, channel)
	for _, t := range v.others {
		n += t.counts[channelKind(sharded)].get(channel)
	}
	return n
}

// Names returns the distinct channels that have subscribers and match pattern. A nil pattern matches all.
func (v View) Names(sharded bool, pattern []byte) []string {
	return v.union(v.hub.Names(sharded, pattern), channelKind(sharded), pattern)
}

// NumPatterns returns the number of distinct patterns that have subscribers in a namespace.
func (v View) NumPatterns(space string) (n int) {
	for _, pattern := range v.union(slices.Clone(v.hub.patterns.all()), Patterns, nil) {
		if in, _ := namespace.Split([]byte(pattern)); string(in) == space {
			n++
		}
	}
	return n
}

// union adds the other nodes' matching names to the local names and removes duplicates.
func (v View) union(names []string, k Kind, pattern []byte) []string {
	local := len(names)
	for _, t := range v.others {
		for _, name := range t.names(k) {
			if pattern == nil || matches(pattern, []byte(name)) {
				names = append(names, name)
			}
		}
	}
	if len(names) == local {
		return names
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// SlowToPublish reports whether matching channel against all patterns takes too long for an event loop.
func (v View) SlowToPublish(channel []byte) bool {
	bytes := v.hub.patterns.bytes.Load()
	for _, t := range v.others {
		bytes += t.counts[Patterns].nameBytes.Load()
	}
	return bytes*int64(len(channel)) > mostMatching
}

// maxInlineNames is the number of names that an event loop may list.
const maxInlineNames = 4096

// SlowToList reports whether listing the names of a kind takes too long for an event loop.
func (v View) SlowToList(k Kind) bool {
	n := int64(v.hub.Len(k))
	for _, t := range v.others {
		n += t.counts[k].n.Load()
	}
	return n > maxInlineNames
}
