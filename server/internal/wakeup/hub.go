// Package wakeup decides which client to wake when clients block on keys of several partitions.
//
// Such a client cannot wait at each partition's leader, because it must take only one element. Its node
// instead keeps a signal there for each key: a blocking call that takes nothing, and returns when the key has
// data. All clients of a node share the signal of a key. When a signal returns, the Hub wakes one client per element,
// in order of arrival, and these clients retry their commands together.
//
// A signal is level-triggered, and is sent again for as long as a client waits for its key. No wakeup can
// therefore be lost, and waking the wrong client only costs time.
package wakeup

import (
	"container/list"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
)

const (
	// Backlog is the number of elements from which a key's clients no longer take turns.
	Backlog = 16

	// linger is how long a signal outlasts its last client, so that the client's next poll finds it in place.
	linger = time.Second
	// patience limits how long a client that makes no progress holds up the clients behind it. It must be long,
	// because additional attempts make an overloaded cluster slower still.
	patience = time.Second
	// retryPause and errorPause delay a signal after a wakeup that served no client of this node.
	retryPause = 2 * time.Millisecond
	errorPause = 50 * time.Millisecond
)

// Signal is a call that blocks until one key has data.
type Signal = [][]byte

// Client is a blocked command. The Hub calls its methods with a lock held, so they must not wait or call the Hub.
type Client interface {
	// Idle reports whether Wake would start an attempt.
	Idle() bool
	// Takes returns the largest number of elements that the command takes from one key.
	Takes() int
	// Wake retries the command, and returns a channel that is closed after the attempt. It returns nil
	// unless the client is idle. A client that has its reply calls Hub.Remove before it closes the channel.
	// several is set if the key had more than one element, so that the attempt is likely to succeed.
	Wake(several bool) <-chan struct{}
}

// Cluster connects a Hub to the partitions' leaders and to the other nodes.
type Cluster interface {
	// Send starts a signal and keeps it with the key's current leader. It calls ended once, on a new goroutine,
	// with the number of elements, or with 0 if the signal failed or was canceled.
	Send(db int, s Signal, ended func(elements int)) (cancel func())
	// Flush transmits the signals that Send has queued.
	Flush()
	// AskPeers passes a request to Hub.Answer on the other nodes, and returns the answers that arrive promptly.
	AskPeers(request []byte) (answers [][]byte)
}

// Hub holds the blocked clients of one node.
type Hub struct {
	cluster Cluster

	mu      sync.Mutex
	queues  map[string]*queue // guarded by mu; by name
	name    []byte            // guarded by mu; scratch space of find
	arrival int64             // guarded by mu; of the newest client
	closed  bool              // guarded by mu

	suspended bool     // guarded by mu
	unsent    []*queue // guarded by mu; their signals wait for Resume
}

// queue holds the clients that share a signal. Hub.mu guards the fields that change.
type queue struct {
	name     string // identifies the database and the signal on all nodes
	db       int
	signal   Signal
	shared   bool        // see Add
	tickets  list.List   // of *Ticket, in order of arrival
	cancel   func()      // nil while the signal's result is being handled
	elements int         // the signal's last result
	claim    int64       // while a wakeup is in progress, the arrival of the client that was first when it began
	expiry   *time.Timer // started when the last client leaves

	rival rival // only the goroutine that handles the signal's result uses it
}

// Ticket is a client's place in the queues of its keys.
type Ticket struct {
	client  Client
	arrival int64   // µs since the epoch
	places  []place // guarded by Hub.mu; nil after Remove
	wokenBy *queue  // guarded by Hub.mu; nil unless that queue is waiting for its attempt
}

type place struct {
	queue   *queue
	element *list.Element
}

// New returns a Hub without clients.
func New(c Cluster) *Hub { return &Hub{cluster: c, queues: map[string]*queue{}} }

// find returns the queue of a signal, or nil. It leaves the queue's name in h.name.
func (h *Hub) find(db int, s Signal) *queue {
	h.name = binary.AppendUvarint(h.name[:0], uint64(db))
	for _, arg := range s {
		h.name = pack.AppendBytes(h.name, arg)
	}
	return h.queues[string(h.name)]
}

// Add queues a client behind those that wait for the same signals. shared means that the signals' clients only
// read the data, so that all of them must wake.
func (h *Hub) Add(c Client, db int, signals []Signal, shared bool) *Ticket {
	h.mu.Lock()
	h.arrival = max(h.arrival+1, time.Now().UnixMicro())
	t := &Ticket{client: c, arrival: h.arrival, places: make([]place, 0, len(signals))}
	sent := false
	for _, s := range signals {
		q := h.find(db, s)
		if q == nil {
			q = h.open(db, s, shared)
			sent = !h.closed
		} else if last := q.tickets.Back(); last != nil && last.Value == t {
			continue // the command names the key twice
		}
		t.places = append(t.places, place{q, q.tickets.PushBack(t)})
	}
	h.mu.Unlock()
	if sent {
		h.cluster.Flush()
	}
	return t
}

// open creates the queue that find has missed. The arguments are copied, because the queue outlasts its first client.
func (h *Hub) open(db int, s Signal, shared bool) *queue {
	q := &queue{name: string(h.name), db: db, shared: shared}
	for _, arg := range s {
		q.signal = append(q.signal, append([]byte{}, arg...))
	}
	h.queues[q.name] = q
	h.send(q)
	return q
}

func (h *Hub) send(q *queue) {
	if h.suspended {
		h.unsent = append(h.unsent, q)
	} else if !h.closed {
		q.cancel = h.cluster.Send(q.db, q.signal, func(elements int) { h.signaled(q, elements) })
	}
}

// Remove takes a client out of its queues.
func (h *Hub) Remove(t *Ticket) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range t.places {
		q := p.queue
		q.tickets.Remove(p.element)
		switch {
		case q.tickets.Len() > 0:
		case q.expiry == nil:
			q.expiry = time.AfterFunc(linger, func() { h.expire(q) })
		default:
			q.expiry.Reset(linger)
		}
	}
	t.places = nil
}

func (h *Hub) expire(q *queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if q.tickets.Len() == 0 {
		h.drop(q)
	}
}

// drop forgets a queue and cancels its signal.
func (h *Hub) drop(q *queue) {
	if h.queues[q.name] == q {
		delete(h.queues, q.name)
	}
	if q.expiry != nil {
		q.expiry.Stop()
	}
	if q.cancel != nil {
		q.cancel()
		q.cancel = nil
	}
}

// Ahead returns how many clients of this node are taking turns for a signal's key. A new client that
// finds an element there should queue behind them instead of competing. It returns 0 for a key with a backlog.
func (h *Hub) Ahead(db int, s Signal) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if q := h.find(db, s); q != nil && !q.shared && q.elements < Backlog {
		return q.tickets.Len()
	}
	return 0
}

// Suspend cancels all signals, and sends none until Resume. The clients keep their places.
func (h *Hub) Suspend() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.suspended = true
	for _, q := range h.queues { // order: each queue is independent
		if q.cancel != nil {
			q.cancel()
			q.cancel = nil
		}
	}
}

// Resume sends the signals again after Suspend.
func (h *Hub) Resume() {
	h.mu.Lock()
	unsent := h.unsent
	h.suspended, h.unsent = false, nil
	for _, q := range unsent {
		if h.queues[q.name] == q {
			h.send(q)
		}
	}
	h.mu.Unlock()
	if len(unsent) > 0 {
		h.cluster.Flush()
	}
}

// Close cancels all signals. No client is woken afterwards.
func (h *Hub) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for _, q := range h.queues { // order: each queue is independent
		h.drop(q)
	}
}

// signaled wakes the clients whose turn it is, and then sends the signal again.
func (h *Hub) signaled(q *queue, elements int) {
	h.mu.Lock()
	q.cancel, q.elements = nil, elements
	first := q.firstIdle()
	if first != nil {
		q.claim = first.arrival
	}
	h.mu.Unlock()
	served := false
	if first != nil {
		rivals, ok := h.hasTurn(q, first, elements)
		served = ok && h.wake(q, elements, rivals)
	}
	h.mu.Lock()
	q.claim = 0
	h.mu.Unlock()
	if !served {
		if elements == 0 {
			time.Sleep(errorPause)
		} else {
			time.Sleep(retryPause)
		}
	}
	h.mu.Lock()
	again := q.tickets.Len() > 0 && !h.closed
	if again {
		h.send(q)
	} else {
		h.drop(q)
	}
	h.mu.Unlock()
	if again {
		h.cluster.Flush()
	}
}

func (q *queue) firstIdle() *Ticket {
	for e := q.tickets.Front(); e != nil; e = e.Next() {
		if t := e.Value.(*Ticket); t.client.Idle() {
			return t
		}
	}
	return nil
}

// wake retries the idle clients for which an element is left, and waits for their attempts. rivals are the sorted
// arrivals of other nodes' clients. It reports whether any client has left the queue.
func (h *Hub) wake(q *queue, elements int, rivals []int64) (served bool) {
	var woken []*Ticket
	var attempts []<-chan struct{}
	h.mu.Lock()
	left := elements
	for e := q.tickets.Front(); e != nil && !h.closed; e = e.Next() {
		t := e.Value.(*Ticket)
		if ahead, _ := slices.BinarySearch(rivals, t.arrival); len(woken) > 0 && t.client.Takes() > left-ahead && !q.shared {
			break
		}
		if done := t.client.Wake(elements > 1); done != nil {
			t.wokenBy, left = q, max(left-t.client.Takes(), 0)
			woken, attempts = append(woken, t), append(attempts, done)
		}
	}
	h.mu.Unlock()
	awaitAll(attempts)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range woken {
		if served = served || t.places == nil; t.wokenBy == q {
			t.wokenBy = nil
		}
	}
	return served
}

// awaitAll waits for attempts, but no longer than patience.
func awaitAll(attempts []<-chan struct{}) {
	late := time.NewTimer(patience)
	defer late.Stop()
	for _, done := range attempts {
		select {
		case <-done:
		case <-late.C:
			return
		}
	}
}
