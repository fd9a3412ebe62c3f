package client

import (
	"errors"
	"slices"
)

// keepOrder returns the requests of a pipeline that can be resent without changing its order.
// sent and failed are the indexes of the last attempt's requests and of its retryable failures.
func (c *Client) keepOrder(qs []*request, sent, failed []int, results []Result) []int {
	// A cluster orders only each slot's commands if it divides the pipeline among its nodes.
	l := c.link.Load()
	bySlot := l.redirects() || l.cluster && !qs[0].ordered
	resend := resendable(qs, sent, failed, results, bySlot)
	for _, i := range failed {
		if _, found := slices.BinarySearch(resend, i); !found {
			c.stats.failed(results[i].err)
		}
	}
	return resend
}

// resendable implements keepOrder. A failed request is resent unless a later write may have run, or
// an earlier write may still run. The reads that follow it are resent too, so that they see its effect.
func resendable(qs []*request, sent, failed []int, results []Result, bySlot bool) (resend []int) {
	retryable := make([]bool, len(qs))
	for _, i := range failed {
		retryable[i] = true
	}
	written := slotSet{bySlot: bySlot}
	overtaken := make([]bool, len(qs))
	for _, i := range slices.Backward(sent) {
		overtaken[i] = written.overlaps(qs[i])
		if qs[i].kind != read && (!retryable[i] || overtaken[i]) {
			written.add(qs[i])
		}
	}
	held, resent := slotSet{bySlot: bySlot}, slotSet{bySlot: bySlot}
	for _, i := range sent {
		q := qs[i]
		switch {
		case !overtaken[i] && !held.overlaps(q) && (retryable[i] || q.kind == read && resent.overlaps(q)):
			resend = append(resend, i)
			resent.add(q)
		case q.kind != read && (retryable[i] || errors.Is(results[i].err, ErrAmbiguous)):
			held.add(q)
		}
	}
	return resend
}

// slotSet holds the slots that some requests use. A request without keys uses all slots, and so
// does every request unless bySlot is set.
type slotSet struct {
	bySlot bool
	all    bool
	slots  map[uint16]bool
}

func (s *slotSet) add(q *request) {
	key, keyed := q.home()
	switch {
	case !keyed || !s.bySlot:
		s.all = true
	case s.slots == nil:
		s.slots = map[uint16]bool{Slot(key): true}
	default:
		s.slots[Slot(key)] = true
	}
}

func (s *slotSet) overlaps(q *request) bool {
	if s.all || len(s.slots) == 0 {
		return s.all
	}
	key, keyed := q.home()
	return !keyed || s.slots[Slot(key)]
}
