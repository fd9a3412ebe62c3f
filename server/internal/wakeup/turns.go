package wakeup

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
)

// A push ends the signal of every node that waits for the key. Each of these nodes asks the others how many
// of their clients have waited longer than its own first client, and wakes that client only if an element is left
// for it. Arrival times come from the nodes' wall clocks.
//
//	request: arrival | queue name
//	answer:  number of earlier clients | the earliest arrival | the arrival of each later client
//
// An answer covers at most Backlog clients.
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
// It also returns the sorted arrivals of the other nodes' first clients.
func (h *Hub) hasTurn(q *queue, t *Ticket, elements int) (rivals []int64, ok bool) {
	if q.shared || elements == 0 || elements >= Backlog {
		return nil, true
	}
	ahead, earliest := 0, t.arrival
	for _, answer := range h.cluster.AskPeers(append(pack.AppendUvarints(nil, uint64(t.arrival)), q.name...)) {
		in := pack.Reader{Rest: answer}
		if n, arrival := in.Uvarint(), in.Uvarint(); !in.Bad && n > 0 {
			ahead, earliest = ahead+int(min(n, Backlog)), min(earliest, int64(arrival))
		}
		for in.More() {
			rivals = append(rivals, int64(in.Uvarint()))
		}
	}
	rivals = append(rivals, slices.Repeat([]int64{earliest}, ahead)...)
	slices.Sort(rivals)
	if ahead < elements {
		q.rival = rival{}
		return rivals, true
	}
	now := time.Now()
	if q.rival.arrival != earliest || now.Sub(q.rival.last) > rivalGap {
		q.rival = rival{arrival: earliest, since: now}
	}
	q.rival.last = now
	return rivals, now.Sub(q.rival.since) >= patience // its node may be unable to reach the key's leader
}

// Answer replies to a request from another node's Cluster.AskPeers.
func (h *Hub) Answer(request []byte) []byte {
	in := pack.Reader{Rest: request}
	arrival := int64(in.Uvarint())
	h.mu.Lock()
	defer h.mu.Unlock()
	var n, earliest uint64
	var later []uint64
	if q := h.queues[string(in.Rest)]; q != nil {
		for e := q.tickets.Front(); e != nil && int(n)+len(later) < Backlog; e = e.Next() {
			switch t := e.Value.(*Ticket); {
			case t.wokenBy != nil && t.wokenBy != q: // it is taking an element of another key
			case t.arrival >= arrival:
				later = append(later, uint64(t.arrival))
			default:
				n, earliest = n+1, cmp.Or(earliest, uint64(t.arrival))
			}
		}
		// The earliest client is also the next to time out. Its successor inherits the turn, or two nodes would take it.
		if q.claim != 0 && q.claim < arrival {
			n, earliest = max(n, 1), min(uint64(q.claim), cmp.Or(earliest, math.MaxUint64))
		}
	}
	return pack.AppendUvarints(pack.AppendUvarints(nil, n, earliest), later...)
}
