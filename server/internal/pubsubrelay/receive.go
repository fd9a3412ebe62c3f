package pubsubrelay

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/pubsub"
)

// inbound is the receiving end of another node's stream.
type inbound struct {
	mu       sync.Mutex // guards all fields; held during delivery
	expected position
	open     bool          // a stream has begun, and its sender has not ended it
	counted  bool          // the node has reported its subscribers, or that it has none
	absent   chan struct{} // closed while the node is known to have stopped, or is given up as unreachable

	claim, previous claim   // the newest claims of the node's last two processes
	verdict         verdict // of the last outage
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (in *inbound) setAbsent(absent bool) {
	switch {
	case absent == isClosed(in.absent):
	case absent:
		close(in.absent)
	default:
		in.absent = make(chan struct{})
	}
}

// lockInbound returns the stream from a node, which the caller must unlock.
func (r *Relay) lockInbound(id cluster.NodeID) *inbound {
	v, ok := r.inbound.Load(id)
	if !ok {
		v, _ = r.inbound.LoadOrStore(id, &inbound{absent: make(chan struct{})})
	}
	in := v.(*inbound)
	in.mu.Lock()
	return in
}

// lockStream is lockInbound for a request that has arrived with the position p.
func (r *Relay) lockStream(from cluster.NodeID, p position) *inbound {
	in := r.lockInbound(from)
	if in.expected.incarnation != p.incarnation {
		if in.open && !in.verdict.final { // the previous process has crashed
			go r.judge(from, in.expected)
		}
		in.expected, in.open, in.verdict = position{p.incarnation, 0}, true, verdict{}
		in.setAbsent(false)
	}
	in.verdict.final = false // the process is reachable, so it may publish again
	r.skipUnneeded(in, p)
	return in
}

// skipUnneeded continues a stream at p if nobody on this node needs the missing messages.
func (r *Relay) skipUnneeded(in *inbound, p position) {
	if p.number > in.expected.number && !r.hub.HasSubscribers() {
		in.expected = p
	}
}

// receive delivers the next message of a stream. It drops any other, which is a duplicate or will be resent.
func (r *Relay) receive(in *inbound, from cluster.NodeID, p position, message []byte) {
	if p == in.expected {
		in.expected.number++
		r.hub.Receive(from, message)
	}
}

func (r *Relay) serveNumbered(from cluster.NodeID, body []byte, _ func([]byte)) {
	message, p, ok := cutPosition(body)
	if !ok {
		return
	}
	in := r.lockStream(from, p)
	r.receive(in, from, p, message)
	in.mu.Unlock()
	r.reportCongestion()
}

func (r *Relay) servePosition(from cluster.NodeID, body []byte, reply func([]byte)) {
	request, p, ok := cutPosition(body)
	if !ok || len(request) == 0 {
		reply(nil)
		return
	}
	in := r.lockStream(from, p)
	if c, ok := readClaim(request[1:]); ok {
		in.noteClaim(c)
	}

	// Subscribers that have reconnected after a verdict must not be disconnected again for the same messages.
	age := r.hub.SubscribedFor()
	if settled := in.verdict.settled; !settled.IsZero() {
		age = min(age, max(time.Since(settled), 1))
	}

	next := in.expected.number
	if request[0] != 0 && next >= p.number {
		in.open = false
		in.setAbsent(true)
		r.hub.Forget(from)
	}
	in.mu.Unlock()
	reply(binary.AppendUvarint(binary.AppendUvarint(nil, next), uint64(age)))
}

// serveResume skips the messages that the sender will not resend.
func (r *Relay) serveResume(from cluster.NodeID, body []byte, _ func([]byte)) {
	lost, p, ok := cutPosition(body)
	if !ok {
		return
	}
	in := r.lockStream(from, p)
	defer in.mu.Unlock()
	if p.number <= in.expected.number {
		return
	}
	if in.expected = p; len(lost) == len(pubsub.BucketSet{}) {
		r.hub.Lost((*pubsub.BucketSet)(lost))
	}
}

// absence returns a channel that is closed once a node has stopped or is given up.
func (r *Relay) absence(id cluster.NodeID) <-chan struct{} {
	in := r.lockInbound(id)
	defer in.mu.Unlock()
	return in.absent
}

// ignoreIfUnheard gives up, without a gap, on a node that was gone before this one started.
func (r *Relay) ignoreIfUnheard(id cluster.NodeID) {
	in := r.lockInbound(id)
	defer in.mu.Unlock()
	if !in.open {
		in.setAbsent(true)
	}
}

// reached undoes giveUp.
func (r *Relay) reached(id cluster.NodeID) {
	in := r.lockInbound(id)
	defer in.mu.Unlock()
	if in.open {
		in.setAbsent(false)
	}
}
