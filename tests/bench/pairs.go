package main

import "fmt"

// outcome is the result of one run.
type outcome struct {
	rps, p99      float64
	usec, busiest float64 // CPU time per request, of all servers and of the busiest one
}

// contender is one side of the pairs of a way.
type contender struct {
	name string // "": ours
	t    target
	run  func(total int) (outcome, error)
	got  [len(units)][]float64
}

// units of the figures of a run, in the order of contender.got.
var units = [...]string{"ops/s", "CPU us/op, all servers", "CPU us/op, busiest node", "p99 ms"}

// byDrive runs a drive with as many requests as it is told.
func byDrive(d *drive) func(total int) (outcome, error) {
	return func(total int) (outcome, error) {
		d.total = total
		return d.outcome()
	}
}

// pairRows measures a workload on two sides in alternating order, and adds its rows.
func (b *bench) pairRows(w way, sides []*contender) error {
	for i := range b.pairs {
		for k := range sides {
			s := sides[(k+i)%len(sides)]
			o, err := s.t.measure(w.total, func() (outcome, error) { return s.run(w.total) })
			if err != nil {
				return fmt.Errorf("%s, %s: %w", w.name(), s.name, err)
			}
			s.record(o)
		}
	}
	for metric := range units {
		b.report.add(bestRow(w.chapter, w.name(), metric, sides))
	}
	return nil
}
