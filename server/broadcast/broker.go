package broadcast

import (
	"cmp"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/invalidations"
	"github.com/cachedserver/cached/server/tracking"
)

// Broker publishes the changes of the partitions that this node leads, and subscribes to
// those of all others.
//
// Order of locks: stripes, a publisher; mu is a leaf.
type Broker struct {
	o    Options
	node atomic.Pointer[cluster.Node]

	parts []publisher
	wants atomic.Uint32 // what anybody wants to know, this node included
	gains atomic.Uint64 // how often wants has grown
	subs  subscriptions

	sums        sync.Mutex // held while wants is summed up, so that an older sum never replaces a newer; before mu
	mu          sync.Mutex
	subscribers map[cluster.NodeID]subscriber // guarded by mu
	due         []int                         // guarded by mu; partitions that have changes to be sent

	rush chan struct{}
	ask  chan struct{}
	quit chan struct{}
	work sync.WaitGroup
}

// subscriber is a node that gets the changes.
type subscriber struct {
	wants uint32
	until time.Time
}

// What is wanted: keys that changed, for CLIENT TRACKING, and what near caches of the
// read-through family must forget.
const (
	wantKeys uint32 = 1 << iota
	wantFeed
)

// publisher numbers the changes of one partition:
//
//	change: bits u8 | database | length | name | incarnation u64, client
//
// of which bits say who wants it and what it is, and whether the last two are there: who
// made the change.
type publisher struct {
	mu      sync.Mutex // guards all fields
	term    uint64     // of our leadership; 0: another leads
	number  uint64     // of the last change of the term
	pending changeList // not yet sent
	held    heldChanges
}

// changeList is a sequence of encoded changes.
type changeList struct {
	bytes  []byte
	n      uint64
	last   int    // where the last change begins
	name   []byte // its name
	db     int    // its database
	by     author // who made it
	sealed bool   // its number was given out: what happens now gets the next
	lost   bool   // earlier changes were dropped, so subscribers find a gap
}

func (c *changeList) reset(lost bool) { c.bytes, c.n, c.lost = c.bytes[:0], 0, lost }

func (c *changeList) isEmpty() bool { return c.n == 0 && !c.lost }

// author is the client that made a change, and its node. The zero one is nobody that
// asked not to be notified.
type author struct{ node, client uint64 }

// The kinds of changes, above the bits of wants.
const (
	changeTag uint32 = 1 << (iota + 4)
	changeFlush
	changeAuthor // it says who made it
	changeOneDB  // the flush concerns only its database; older nodes neither send nor read this
)

const (
	castChanges   = cluster.KindUser + 41 // changes of partitions that the sender leads
	callSubscribe = cluster.KindUser + 42 // subscribes; answered by what the node leads, and the numbers of the last changes

	subscribedFor = 3 * time.Second
	maxPending    = 1 << 20 // bytes of a partition's that wait to be sent; more are a gap
)

// Options are fixed for the life of a Broker.
type Options struct {
	Shards   Shards
	Tracking *tracking.Table     // clients that cache
	Stale    *invalidations.Ring // and near caches
	Heed     func(delta int)     // is told 1 when changes are to be recorded from now on, and -1
	Publish  func(*command.Event)

	// PublishesExpiry reports whether this node publishes the expiry of a key or its fields. If it is nil, the leader does.
	PublishesExpiry func(db int, key []byte) bool
}

// Shards is what a Broker knows of the partitions.
type Shards interface {
	Layout() *layout.Cluster
	Origin() uint64              // incarnation of this node
	Leads(p int) bool            // whether this node leads one
	Leader(p int) cluster.NodeID // who leads one; "": unknown
	Go(f func()) (began bool)    // has f run when no stripe is held
}

// New returns a Broker that works with no node yet.
func New(o Options) *Broker {
	l := o.Shards.Layout()
	return &Broker{
		o: o, parts: make([]publisher, l.Limit()), subs: subscriptions{parts: make([]subscription, l.Limit())},
		subscribers: map[cluster.NodeID]subscriber{},
		rush:        make(chan struct{}, 1), ask: make(chan struct{}, 1), quit: make(chan struct{}),
	}
}

// Join has it work with a node, which has not started yet.
func (b *Broker) Join(node *cluster.Node) {
	b.node.Store(node)
	node.Handle(castChanges, b.serveChanges)
	node.Handle(callSubscribe, b.serveSubscribe)
}

// Start begins the work in the background. The node has started.
func (b *Broker) Start() {
	b.node.Load().OnTopology(b.leadersChanged)
	b.work.Go(b.send)
	b.work.Go(b.subscribe)
}

// Close ends the work in the background. The node still runs.
func (b *Broker) Close() {
	if b.node.Load() == nil {
		return
	}
	close(b.quit)
	b.work.Wait()
}

// Led tells that this node has begun to lead a partition, or ceased to.
func (b *Broker) Led(p int, term uint64, leads bool) {
	h := &b.parts[p]
	h.mu.Lock()
	h.term, h.number = 0, 0
	h.pending.reset(false)
	if leads {
		h.term = term
	}
	h.mu.Unlock()
	b.subs.subscribeSelf(b, p, term, leads)
	b.subscribeSoon()
}

// Changed publishes an event of a call, or, without one, of a key that has gone.
func (b *Broker) Changed(c *command.Call, by *command.Caller, ev *command.Event) {
	p := -1
	if ev.Key != nil {
		p = b.o.Shards.Layout().In(ev.DB).Of(ev.Key)
	} else if c != nil {
		p = c.DB.Partition()
	}
	if ev.Class&command.NotifyTag != 0 && c != nil && c.DB != nil && c.DB.Partition() >= 0 {
		p = c.DB.Partition() // each partition invalidates the tag at its own time
	}
	leads := p >= 0 && b.o.Shards.Leads(p)
	if ev.Key != nil && b.publishes(c, ev, leads) {
		b.o.Publish(ev)
	}
	wants := b.wants.Load()
	if !leads || wants == 0 {
		return
	}
	if bits := wantedOf(c, ev) & (wants | changeTag | changeFlush | changeOneDB); bits&(wantKeys|wantFeed|changeTag) != 0 {
		b.parts[p].add(b, p, bits, ev, b.authorOf(by))
	}
}

// publishes reports whether this node publishes a key's event. Without a call, the hash and generic
// classes report expired fields and the hash that they leave empty.
func (b *Broker) publishes(c *command.Call, ev *command.Event, leads bool) bool {
	const expiry = command.NotifyExpired | command.NotifyHash | command.NotifyGeneric
	if c == nil && ev.Class&expiry != 0 && b.o.PublishesExpiry != nil {
		return b.o.PublishesExpiry(ev.DB, ev.Key)
	}
	return leads
}

func (b *Broker) authorOf(c *command.Caller) author {
	if c == nil || c.Origin == 0 {
		return author{}
	}
	return author{cmp.Or(c.Node, b.o.Shards.Origin()), c.Origin}
}

// wantedOf says who wants to know of an event, and what it is.
func wantedOf(c *command.Call, ev *command.Event) (bits uint32) {
	switch {
	case ev.Key == nil && ev.DB >= 0:
		return wantKeys | wantFeed | changeFlush | changeOneDB
	case ev.Key == nil:
		return wantKeys | wantFeed | changeFlush
	case ev.Class&command.NotifyTag != 0:
		return wantFeed | changeTag // without wantKeys, which would make the tag a key
	case ev.Class&command.NotifyAside != 0:
		return 0
	}
	bits = wantKeys
	if _, is := invalidations.Of(c, ev); is {
		bits |= wantFeed
	}
	return bits
}

// Called has nothing to add: see Changed.
func (b *Broker) Called(*command.Call, *command.Caller) {}

// add numbers a change, or holds it back.
func (h *publisher) add(b *Broker, p int, bits uint32, ev *command.Event, by author) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch idle := h.pending.isEmpty(); {
	case h.term == 0:
	case h.held.open:
		h.held.current.add(bits, ev, by)
	case h.pending.add(bits, ev, by):
		if h.number++; idle {
			b.sendSoon(p)
		}
	}
}

// add appends a change and returns true, unless the last one said the same.
func (c *changeList) add(bits uint32, ev *command.Event, by author) bool {
	if by != (author{}) {
		bits |= changeAuthor
	}
	if c.n > 0 && !c.sealed && c.by == by && c.db == ev.DB && string(c.name) == string(ev.Key) && uint32(c.bytes[c.last])&^(wantKeys|wantFeed) == bits&^(wantKeys|wantFeed) && ev.Key != nil {
		c.bytes[c.last] |= byte(bits)
		return false
	}
	if len(c.bytes) > maxPending {
		c.reset(true)
	}
	c.last, c.name, c.db, c.by, c.sealed = len(c.bytes), append(c.name[:0], ev.Key...), ev.DB, by, false
	c.bytes = append(c.bytes, byte(bits))
	c.bytes = binary.AppendUvarint(c.bytes, uint64(max(ev.DB, 0)))
	c.bytes = pack.AppendBytes(c.bytes, ev.Key)
	if bits&changeAuthor != 0 {
		c.bytes = binary.LittleEndian.AppendUint64(c.bytes, by.node)
		c.bytes = binary.AppendUvarint(c.bytes, by.client)
	}
	c.n++
	return true
}

func (b *Broker) sendSoon(p int) {
	b.mu.Lock()
	b.due = append(b.due, p)
	b.mu.Unlock()
	select {
	case b.rush <- struct{}{}:
	default:
	}
}

// send sends what there is to the subscribers, all partitions' at a time.
func (b *Broker) send() {
	for {
		select {
		case <-b.quit:
			return
		case <-b.rush:
		}
		b.mu.Lock()
		due := b.due
		b.due = nil
		b.mu.Unlock()
		var body []byte
		for _, p := range due {
			body = b.parts[p].take(body, p)
		}
		if len(body) == 0 {
			continue
		}
		node := b.node.Load()
		for _, id := range b.subscriberIDs() {
			node.Cast(id, castChanges, body)
		}
		b.serveChanges(node.ID(), body, nil)
	}
}

// take appends the changes of a partition that are to be sent:
//
//	partition | term | number of the first | how many | length | change*
func (h *publisher) take(body []byte, p int) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &h.pending
	if c.isEmpty() {
		return body
	}
	body = binary.AppendUvarint(body, uint64(p))
	body = binary.AppendUvarint(body, h.term)
	body = binary.AppendUvarint(body, h.number-c.n+1)
	body = binary.AppendUvarint(body, c.n)
	body = pack.AppendBytes(body, c.bytes)
	c.reset(false)
	return body
}

// subscriberIDs are the nodes that subscribe.
func (b *Broker) subscriberIDs() (list []cluster.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id := range b.subscribers { // order: each is sent the same
		list = append(list, id)
	}
	return list
}

// serveSubscribe notes a subscriber, and tells it where the numbers stand: partition,
// term and number of each that is surely led here.
func (b *Broker) serveSubscribe(from cluster.NodeID, body []byte, reply func([]byte)) {
	if len(body) < 1 {
		reply(nil)
		return
	}
	b.mu.Lock()
	b.subscribers[from] = subscriber{uint32(body[0]), time.Now().Add(subscribedFor)}
	b.mu.Unlock()
	b.updateWants()
	var answer []byte
	var doubtful []position
	for p := range b.parts {
		switch at := b.position(p); {
		case at.term == 0:
		case b.node.Load().LeaseHolds(p) && b.position(p).term == at.term:
			answer = at.append(answer)
		default:
			doubtful = append(doubtful, at)
		}
	}
	if len(doubtful) == 0 {
		reply(answer)
		return
	}
	b.confirm(answer, doubtful, reply)
}

// position is how far the changes of a partition are numbered that is led here.
type position struct {
	p            int
	term, number uint64 // term 0: another leads
}

func (b *Broker) position(p int) position {
	h := &b.parts[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	if !b.o.Shards.Leads(p) {
		return position{p: p}
	}
	h.pending.sealed = true
	return position{p, h.term, h.number}
}

func (s position) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(s.p))
	b = binary.AppendUvarint(b, s.term)
	return binary.AppendUvarint(b, s.number)
}

// confirmFor is how long an answer waits for quorums.
const confirmFor = subscribeEvery / 2

// confirm adds to an answer what a quorum confirms soon, and sends it. A leader without a
// lease may lead all the same: after a hand-over that came to nothing it has none for the
// rest of its term.
func (b *Broker) confirm(answer []byte, doubtful []position, reply func([]byte)) {
	var mu sync.Mutex // guards answer, left and reply
	left := len(doubtful)
	send := func() {
		if reply != nil {
			reply(answer)
			reply = nil
		}
	}
	late := time.AfterFunc(confirmFor, func() {
		mu.Lock()
		defer mu.Unlock()
		send()
	})
	for _, at := range doubtful {
		b.node.Load().Barrier(at.p, func(err error) {
			mu.Lock()
			defer mu.Unlock()
			if err == nil && b.position(at.p).term == at.term {
				answer = at.append(answer)
			}
			if left--; left == 0 {
				late.Stop()
				send()
			}
		})
	}
}

// updateWants forgets who has not asked for long, and sums up what is wanted. The engine
// records changes while anything is.
func (b *Broker) updateWants() {
	b.sums.Lock()
	defer b.sums.Unlock()
	own := b.ownWants()
	b.mu.Lock()
	defer b.mu.Unlock()
	now, all := time.Now(), own
	for id, l := range b.subscribers { // order: a sum
		if l.until.Before(now) {
			delete(b.subscribers, id)
			continue
		}
		all |= l.wants
	}
	was := b.wants.Swap(all)
	switch {
	case was == 0 && all != 0:
		b.o.Heed(1)
	case was != 0 && all == 0:
		b.o.Heed(-1)
	}
	if all&^was != 0 {
		b.gains.Add(1)
	}
}

// ownWants is what this node's clients want.
func (b *Broker) ownWants() (wants uint32) {
	if b.o.Tracking.Clients() > 0 {
		wants |= wantKeys
	}
	if b.o.Stale.Armed() {
		wants |= wantFeed
	}
	return wants
}
