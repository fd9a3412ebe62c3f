package jobledger

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCheck(t *testing.T) {
	pop := Failure{Queue: "q", Pops: 1, Outcome: Disconnected}
	for name, c := range map[string]struct {
		graceful, late bool
		failure        Failure
		receipts       []int // of each job
		violations     int
	}{
		"loss within the window":       {failure: pop, receipts: []int{0, 1}},
		"more losses than pops":        {failure: pop, receipts: []int{0, 0}, violations: 1},
		"loss after the window":        {failure: pop, late: true, receipts: []int{0}, violations: 1},
		"loss in a graceful restart":   {failure: pop, graceful: true, receipts: []int{0}, violations: 1},
		"loss in another queue":        {failure: Failure{Queue: "r", Pops: 1, Outcome: Unknown}, receipts: []int{0}, violations: 1},
		"loss by a refused pop":        {failure: Failure{Queue: "q", Pops: 1}, receipts: []int{0}, violations: 1},
		"duplicate":                    {failure: pop, receipts: []int{2}, violations: 1},
		"error on a surviving node":    {failure: Failure{Node: 1}, violations: 1},
		"unknown outcome in a restart": {failure: Failure{Outcome: Unknown}, graceful: true, violations: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := New(time.Second)
			end := l.Outage(0, c.graceful)
			if l.Fail(c.failure); c.late {
				l.AwaitDetection()
			}
			for _, receipts := range c.receipts {
				id := l.Add("q", 100)
				l.Acknowledge(id)
				for range receipts {
					l.Receive(id, 100)
				}
			}
			end()
			if got := l.Check().Violations; len(got) != c.violations {
				t.Errorf("%s: got %q, want %d violations", name, got, c.violations)
			}
		})
	}
}
