package broadcast

import (
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/invalidations"
)

// subscriptions is how far this node has the changes of all partitions. Whatever makes it
// doubt that it has got all there were (a gap in the numbers, another leader or term,
// silence) has its clients forget what they cache of the partition. What is read from
// another node is noted before it is asked, and the client is told to forget it at once
// if by then, or by the time the answer comes, this node did not subscribe to the leader.
//
// A leader that does not know that it was replaced keeps no subscription alive: it answers
// only while its lease holds, and a subscription without an answer for silentFor is over.
type subscriptions struct {
	mu    sync.Mutex // taken under a publisher's lock or none; nothing is taken under it
	parts []subscription
}

// subscription is one partition's.
type subscription struct {
	live     bool
	leader   cluster.NodeID
	term     uint64
	next     uint64    // number of the next change; 0: the partition is led here
	ownLast  uint64    // number of the last change, if the partition is led here
	expected uint64    // the leader had come to this at the last question: by the next it must be here
	at       time.Time // of the last question that was answered
	wants    uint32    // what it was asked for then: it sends nothing else
	epoch    uint64    // counts the beginnings: what was noted in an older one may have been missed

	partitionEpoch uint64 // in the last topology
}

const (
	subscribeEvery = 300 * time.Millisecond
	silentFor      = 1500 * time.Millisecond
)

// subscribeSoon has the leaders asked soon.
func (b *Broker) subscribeSoon() {
	select {
	case b.ask <- struct{}{}:
	default:
	}
}

// subscribe asks the leaders, as long as a client of this node caches.
func (b *Broker) subscribe() {
	tick := time.NewTimer(alarm.UntilNext(subscribeEvery))
	defer tick.Stop()
	for {
		select {
		case <-b.quit:
			return
		case <-tick.C:
			tick.Reset(alarm.UntilNext(subscribeEvery))
		case <-b.ask:
		}
		b.updateWants()
		if own := b.ownWants(); own != 0 {
			b.askAll(own)
		}
		b.invalidate(b.subs.silent(time.Now()))
	}
}

func (b *Broker) askAll(own uint32) {
	node, at := b.node.Load(), time.Now()
	asked := map[cluster.NodeID]bool{node.ID(): true, "": true}
	for _, p := range node.Topology().Partitions {
		if asked[p.Leader] {
			continue
		}
		leader := p.Leader
		asked[leader] = true
		node.CallAsync(leader, callSubscribe, []byte{byte(own)}, func(answer []byte, err error) {
			if err == nil {
				b.invalidate(b.subs.answered(leader, at, own, append([]byte(nil), answer...)))
			}
		})
	}
}

// answered takes in what a leader said to who wants so much, and returns the partitions
// in whose changes there may be a gap.
func (h *subscriptions) answered(leader cluster.NodeID, at time.Time, wants uint32, answer []byte) (lost []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	said := make(map[int]bool)
	for u := (pack.Reader{Rest: answer}); u.More(); {
		p, term, number := int(u.Uvarint()), u.Uvarint(), u.Uvarint()
		if u.Bad || p >= len(h.parts) {
			break
		}
		said[p] = true
		e := &h.parts[p]
		switch {
		case e.live && e.leader == leader && e.term == term && e.next > e.expected && wants&^e.wants == 0:
		case e.live && e.term > term:
			continue // an old answer
		default: // another leader, a new term, changes that never came or that nobody asked for
			lost = append(lost, p)
			e.begin(leader, term, number+1)
		}
		e.expected, e.at, e.wants = number, at, wants
	}
	for p := range h.parts {
		if e := &h.parts[p]; e.live && e.leader == leader && !said[p] && e.at.Before(at) {
			lost = append(lost, p)
			e.live = false
		}
	}
	return lost
}

func (e *subscription) begin(leader cluster.NodeID, term, next uint64) {
	e.live, e.leader, e.term, e.next, e.expected, e.at = true, leader, term, next, 0, time.Now()
	e.ownLast = 0
	e.epoch++
}

// silent returns the partitions whose leader has not answered for too long.
func (h *subscriptions) silent(now time.Time) (lost []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for p := range h.parts {
		if e := &h.parts[p]; e.live && e.leader != "" && e.next != 0 && now.Sub(e.at) > silentFor {
			e.live = false
			lost = append(lost, p)
		}
	}
	return lost
}

// subscribeSelf begins and ends the subscription to this node's own changes.
func (h *subscriptions) subscribeSelf(b *Broker, p int, term uint64, leads bool) {
	h.mu.Lock()
	e := &h.parts[p]
	was := e.live
	if leads {
		e.begin(b.node.Load().ID(), term, 0)
	} else if e.next == 0 {
		e.live = false
	}
	h.mu.Unlock()
	if was {
		b.invalidate([]int{p})
	}
}

// leadersChanged looks for partitions that another node leads now.
func (b *Broker) leadersChanged(t *cluster.Topology) {
	var lost []int
	b.subs.mu.Lock()
	formed := b.subs.parts[0].partitionEpoch != 0 // a partition that appears later comes from a split
	for p, part := range t.All() {
		e := &b.subs.parts[p]
		mine := e.next == 0
		if formed && e.partitionEpoch != part.Epoch { // even reads without a leader are outdated
			e.live = e.live && mine
			lost = append(lost, p)
		}
		e.partitionEpoch = part.Epoch
		if e.live && (!mine && part.Leader != e.leader || part.Leader != "" && part.Leader != e.leader && part.Term > e.term) {
			e.live = false
			lost = append(lost, p)
		}
	}
	b.subs.mu.Unlock()
	b.invalidate(lost)
	if len(lost) > 0 {
		b.subscribeSoon()
	}
}

// KeysMoved invalidates the keys of the last partition after it has gained some. A gap that is later found in the
// changes of their previous partitions would no longer cover them.
func (b *Broker) KeysMoved() {
	if l := b.o.Shards.Layout().Durable(); !l.Single() {
		b.invalidate([]int{l.Last()})
	}
}

// KeysReleased is KeysMoved for all other partitions.
func (b *Broker) KeysReleased() {
	l := b.o.Shards.Layout().Durable()
	b.invalidate(l.AllExcept(l.Last()))
}

// invalidate has clients forget all that they cache of partitions.
func (b *Broker) invalidate(lost []int) {
	if len(lost) == 0 || b.ownWants() == 0 {
		return
	}
	gone := make([]bool, len(b.parts))
	for _, p := range lost {
		gone[p] = true
	}
	l := b.o.Shards.Layout() // tracking does not know a key's database
	b.o.Tracking.ForgetAll(func(key []byte) bool { return gone[l.Durable().Of(key)] || gone[l.Cache().Of(key)] })
	b.o.Stale.Doubt()
}

// serveChanges tells this node's clients of what a leader has published.
func (b *Broker) serveChanges(from cluster.NodeID, body []byte, _ func([]byte)) {
	own := b.ownWants()
	var flushed []int    // the databases whose keys are invalidated
	var dropped []string // the namespaces whose tagged keys are
	for u := (pack.Reader{Rest: body}); u.More(); {
		p, term, first, count := int(u.Uvarint()), u.Uvarint(), u.Uvarint(), u.Uvarint()
		list := pack.Reader{Rest: u.Bytes()}
		if u.Bad || p >= len(b.parts) {
			return
		}
		skip, gap := b.subs.advance(p, from, term, first, count)
		if gap {
			b.invalidate([]int{p})
		}
		for ; list.More(); skip-- {
			bits := uint32(list.Byte())
			db, name := int(list.Uvarint()), list.Bytes()
			by := uint64(0)
			if bits&changeAuthor != 0 {
				by = b.ownClient(author{list.U64(), list.Uvarint()})
			}
			if list.Bad {
				return
			}
			if skip > 0 {
				continue
			}
			if bits&changeTag != 0 && own&wantKeys != 0 {
				if space, _ := namespace.Split(name); !slices.Contains(dropped, string(space)) {
					dropped = append(dropped, string(space))
					b.o.Tracking.TagsInvalidated(string(space))
				}
			}
			if bits&(changeFlush|changeOneDB) == changeFlush {
				db = -1
			}
			flushed = b.deliver(own, bits, db, name, by, flushed)
		}
	}
}

// advance moves a subscription on. skip: so many of the changes are known; gap: some were missed.
func (h *subscriptions) advance(p int, from cluster.NodeID, term, first, count uint64) (skip int64, gap bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch e := &h.parts[p]; {
	case !e.live || e.leader != from || e.term != term:
		return 0, false // nobody relies on it; to tell too much is no harm
	case e.next == 0:
		gap, e.ownLast = first > e.ownLast+1, first+count-1
		return 0, gap
	case first > e.next:
		e.next = first + count
		e.epoch++
		return 0, true
	default:
		known := min(e.next-first, count)
		e.next = max(e.next, first+count)
		return int64(known), false
	}
}

// ownClient is the client of this node that an author is; 0: it is on another.
func (b *Broker) ownClient(by author) (client uint64) {
	if by.node == b.o.Shards.Origin() {
		client = by.client
	}
	return client
}

// deliver passes a change on; databases that were emptied are told of once.
func (b *Broker) deliver(own, bits uint32, db int, name []byte, by uint64, flushed []int) []int {
	bits &= own | changeTag | changeFlush
	if bits&wantKeys != 0 {
		switch {
		case bits&changeFlush == 0:
			b.o.Tracking.ChangedEarlier(db, append([]byte(nil), name...), by)
		case !slices.Contains(flushed, db):
			b.o.Tracking.Flushed(db)
			flushed = append(flushed, db)
		}
	}
	if bits&wantFeed != 0 {
		ch := invalidations.Change{DB: db, Name: name}
		switch {
		case bits&changeFlush != 0:
			ch.Kind, ch.Name = invalidations.All, nil
		case bits&changeTag != 0:
			ch.Kind = invalidations.Tag
		}
		b.o.Stale.Add(ch)
	}
	return flushed
}

// Noted is a key that a client reads elsewhere.
type Noted struct {
	key   string
	p     int
	epoch uint64 // of the subscription; 0: there was none
}

// Note notes the keys that a tracking client is about to read, before they are read.
func (b *Broker) Note(list []Noted, client uint64, db int, cmd *command.Command, args [][]byte) []Noted {
	for _, key := range cmd.KeysOf(args, nil) {
		p := b.o.Shards.Layout().In(db).Of(key)
		b.o.Tracking.RememberTagged(key, client)
		list = append(list, Noted{string(key), p, b.subs.epoch(b, p)})
	}
	b.o.Tracking.Trim()
	return list
}

// epoch is that of a subscription to the present leader, for all that clients of this
// node want; 0: it does not.
func (h *subscriptions) epoch(b *Broker, p int) uint64 {
	leader, own := b.o.Shards.Leader(p), b.ownWants()
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &h.parts[p]
	wants := e.wants
	if e.next == 0 { // led here
		wants = b.wants.Load()
	}
	if e.live && e.leader == leader && own&^wants == 0 {
		return e.epoch
	}
	return 0
}

// Check has clients forget keys that were read while this node may have missed their
// changes. The answers are there.
func (b *Broker) Check(list []Noted) {
	for _, r := range list {
		if r.epoch == 0 || b.subs.epoch(b, r.p) != r.epoch {
			b.o.Tracking.Forget([]byte(r.key))
		}
	}
}

// Await waits, not for long, until this node subscribes to all leaders: who tracks is
// answered as part of making a connection, and a partition without a leader is no reason
// to have none. What is read before that is forgotten at once (Check).
func (b *Broker) Await() {
	b.subscribeSoon()
	for i := 0; i < 20 && !b.Settled(); i++ {
		time.Sleep(5 * time.Millisecond)
	}
}

// Settled tells whether this node subscribes to all leaders.
func (b *Broker) Settled() bool {
	if b.ownWants()&^b.wants.Load() != 0 {
		b.updateWants() // from now on we tell ourselves
	}
	for p := range b.o.Shards.Layout().All() {
		if b.subs.epoch(b, p) == 0 {
			return false
		}
	}
	return true
}

// Read notes a key that was read here. Without a read lease, a follower's value may be older than
// the changes that were published already, so nobody may keep it.
func (b *Broker) Read(db int, key []byte, by *command.Caller, tagged bool) {
	if t := b.o.Tracking.Broadcaster(by.Origin); t != nil {
		if !by.Leased && !b.o.Shards.Leads(b.o.Shards.Layout().In(db).Of(key)) {
			t.Invalidate(key)
		}
		return
	}
	if tagged {
		b.o.Tracking.RememberTagged(key, by.Origin)
	} else {
		b.o.Tracking.Remember(key, by.Origin)
	}
	if p := b.o.Shards.Layout().In(db).Of(key); !b.o.Shards.Leads(p) && (!by.Leased || b.subs.epoch(b, p) == 0) {
		own := append([]byte(nil), key...)
		b.o.Shards.Go(func() { b.o.Tracking.Forget(own) })
	}
}
