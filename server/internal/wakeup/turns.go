package wakeup

import (
	"cmp"
	"math"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
)

// A push ends the signal of every node that waits for the key. Each of these nodes asks the others how many
// of their clients have waited longer than its own first client, and wakes that client only if an element is left
// for it. Arrival times come from the nodes' wall clocks.
//
//	request: arrival | queue name
//	answer:  number of earlier clients, at most Backlog | the earliest arrival
//
// A missing answer counts as no clients, so a failure can only cause an additional attempt.

// rival is the earliest client of another node to which a queue has yielded.
type rival struct {
	arrival int64
	since   time.Time // when the queue first yielded to it
	last    time.Time // when it last did
}

// rivalGap is the pause between two signals after which a rival gets its full patience again. A signal
// repeats quickly while its key has elements, so the key was empty meanwhile and the rival was not at fault.
const rivalGap = patience / 2

// hasTurn reports whether one of a key's elements is left for t after the earlier clients of other nodes.
func (h *Hub) hasTurn(q *queue, t *Ticket, elements int) bool {
	if q.shared || elements == 0 || elements >= Backlog {
		return true
	}
	ahead, earliest := 0, t.arrival
	for _, answer := range h.cluster.AskPeers(append(pack.AppendUvarints(nil, uint64(t.arrival)), q.name...)) {
		in := pack.Reader{Rest: answer}
		if n, arrival := in.Uvarint(), in.Uvarint(); !in.Bad && n > 0 {
			ahead, earliest = ahead+int(min(n, Backlog)), min(earliest, int64(arrival))
		}
	}
	if ahead < elements {
		q.rival = rival{}
		return true
	}
	now := time.Now()
	if q.rival.arrival != earliest || now.Sub(q.rival.last) > rivalGap {
		q.rival = rival{arrival: earliest, since: now}
	}
	q.rival.last = now
	return now.Sub(q.rival.since) >= patience // its node may be unable to reach the key's leader
}

// Answer replies to a request from another node's Cluster.AskPeers.
func (h *Hub) Answer(request []byte) []byte {
	in := pack.Reader{Rest: request}
	arrival := int64(in.Uvarint())
	h.mu.Lock()
	defer h.mu.Unlock()
	var n, earliest uint64
	if q := h.queues[string(in.Rest)]; q != nil {
		for e := q.tickets.Front(); e != nil && n < Backlog && e.Value.(*Ticket).arrival < arrival; e = e.Next() {
			if n++; n == 1 {
				earliest = uint64(e.Value.(*Ticket).arrival)
			}
		}
		// The earliest client is also the next to time out. Its successor inherits the turn, or two nodes would take it.
		if q.claim != 0 && q.claim < arrival {
			n, earliest = max(n, 1), min(uint64(q.claim), cmp.Or(earliest, math.MaxUint64))
		}
	}
	return pack.AppendUvarints(nil, n, earliest)
}
