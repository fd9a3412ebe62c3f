package pubsub

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
)

// A hub reports its subscriber counts to each other node as a stream of updates:
//
//	flags u8 | sequence number | (kind u8 | length | name | subscribers)*
//
// Numbers without a width are varints. A stream is a snapshot followed by changes. Counts are
// absolute, so a change that overlaps the snapshot is harmless.
const (
	snapshotBegins   byte = 1 << iota // the receiver starts an empty table
	snapshotComplete                  // the table has every name and replaces the previous table
)

const (
	updateBytes       = 64 << 10               // an update ends at the first name past this size
	batchInterval     = 5 * time.Millisecond   // changes accumulate for this long after an update
	heartbeatInterval = 200 * time.Millisecond // between empty updates, and between retries
	backlogSlack      = 1 << 14                // a backlog this much longer than a snapshot is replaced by one
)

// topic is a channel, pattern or sharded channel.
type topic struct {
	kind Kind
	name string
}

// reporters are the running calls of Report.
type reporters struct {
	mu   sync.RWMutex
	list []*reporter // guarded by mu
}

// reporter is the state of the stream to one node.
type reporter struct {
	hub     *Hub
	send    func(update []byte) bool
	flusher *Flusher
	seq     uint64
	wake    chan struct{}

	mu        sync.Mutex
	recording bool    // guarded by mu; false if the node needs a snapshot
	backlog   []topic // guarded by mu; topics whose count has changed
}

// Report keeps one other node informed of this hub's subscriber counts until ctx ends. send passes an
// update to that node's ApplyReport, waits, and returns whether the update was accepted. A hub
// without subscribers sends nothing.
func (h *Hub) Report(ctx context.Context, f *Flusher, send func(update []byte) bool) {
	r := &reporter{hub: h, flusher: f, send: send, wake: make(chan struct{}, 1)}
	h.reporters.add(r)
	defer h.reporters.remove(r)
	for ctx.Err() == nil {
		if f.begin(); h.topicCount() == 0 {
			f.complete()
			r.pause(ctx, r.wake, nil)
		} else if !r.stream(ctx) {
			wait(ctx, nil, time.After(heartbeatInterval))
		}
	}
}

func wait(ctx context.Context, wake <-chan struct{}, timeout <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-timeout:
	}
}

// pause is like wait, but also ends for a flush, and then returns false.
func (r *reporter) pause(ctx context.Context, wake <-chan struct{}, timeout <-chan time.Time) bool {
	select {
	case <-r.flusher.urgent:
		return false
	case <-ctx.Done():
	case <-wake:
	case <-timeout:
	}
	return true
}

// stream sends updates until the last subscriber has left. It returns false if an update fails.
func (r *reporter) stream(ctx context.Context) bool {
	defer r.reset(false)
	for ctx.Err() == nil {
		r.flusher.begin()
		changes, ok := r.takeBacklog()
		if ok {
			ok = r.sendCounts(changes)
		} else {
			ok = r.sendSnapshot()
		}
		if !ok {
			return false
		}
		r.flusher.complete()
		if r.hub.topicCount() == 0 {
			return r.send(r.header(snapshotBegins | snapshotComplete))
		}
		if r.pause(ctx, nil, time.After(batchInterval)) {
			r.pause(ctx, r.wake, time.After(heartbeatInterval))
		}
	}
	return true
}

// sendSnapshot starts with an empty update, so that no names are collected for a node that is down.
func (r *reporter) sendSnapshot() bool {
	if !r.send(r.header(snapshotBegins)) {
		return false
	}
	r.reset(true)
	topics := make([]topic, 0, r.hub.topicCount())
	for k := range kinds {
		for _, name := range r.hub.localNames(k) {
			topics = append(topics, topic{k, name})
		}
	}
	return r.sendCounts(topics)
}

// sendCounts sends the current counts of topics in one or more updates.
func (r *reporter) sendCounts(topics []topic) bool {
	update := r.header(0)
	for _, t := range topics {
		if len(update) >= updateBytes {
			if !r.send(update) {
				return false
			}
			update = r.header(0)
		}
		update = pack.AppendBytes(append(update, byte(t.kind)), t.name)
		name := update[len(update)-len(t.name):]
		update = binary.AppendUvarint(update, uint64(r.hub.roll(t.kind).count(name)))
	}
	update[0] = snapshotComplete
	return r.send(update)
}

func (r *reporter) header(flags byte) []byte {
	r.seq++
	return binary.AppendUvarint([]byte{flags}, r.seq)
}

func (r *reporter) reset(recording bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recording, r.backlog = recording, nil
}

func (r *reporter) takeBacklog() (changes []topic, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changes, r.backlog = r.backlog, nil
	return changes, r.recording
}

func (r *reporter) record(t topic) {
	r.mu.Lock()
	if len(r.backlog) > r.hub.topicCount()+backlogSlack {
		r.recording, r.backlog = false, nil
	} else if r.recording {
		r.backlog = append(r.backlog, t)
	}
	r.mu.Unlock()
	signal(r.wake)
}

// changed must be called after the subscriber count of t has changed.
func (rs *reporters) changed(t topic) {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	for _, r := range rs.list {
		r.record(t)
	}
}

func (rs *reporters) add(r *reporter) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.list = append(rs.list, r)
}

func (rs *reporters) remove(r *reporter) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.list = slices.DeleteFunc(rs.list, func(other *reporter) bool { return other == r })
}

func (h *Hub) topicCount() int { return h.channels.len() + h.patterns.len() + h.shards.len() }

func (h *Hub) localNames(k Kind) []string {
	if k == Patterns {
		return h.patterns.all()
	}
	return h.audience(k == Shards).names(nil)
}
