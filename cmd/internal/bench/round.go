package bench

import (
	"context"
	"net"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

// round measures one server for one round, and adds the measurements to into.
func (l *Load) round(ctx context.Context, s Server, p *picks, into *Result) error {
	conns := make([]net.Conn, 0, l.Conns)
	defer func() {
		for _, c := range conns {
			c.Close()
		}
	}()
	for range l.Conns {
		c, err := s.Dial()
		if err != nil {
			return err
		}
		conns = append(conns, c)
	}
	length := l.Duration / time.Duration(l.Rounds)
	senders := make([]*sender, len(conns))
	d := &loadgen.Driver{Threads: l.Threads, CPUs: l.CPUs, Rate: l.Rate / float64(l.Depth), Duration: l.Warmup + length}
	d.NewWorkload = func(i int) loadgen.Workload {
		senders[i] = newSender(l, d, p.picker(i))
		return senders[i]
	}
	worked := cpuTime()
	if err := d.Run(ctx, conns); err != nil && ctx.Err() == nil {
		return err
	}
	if took := d.Elapsed(); took > 0 {
		share := float64(cpuTime()-worked) / float64(took) / float64(l.Threads)
		into.Busy = max(into.Busy, share)
	}
	own := &Result{Reads: newLatencies(), Writes: newLatencies()}
	for _, snd := range senders {
		if snd != nil {
			snd.addTo(own)
			snd.addTo(into)
		}
	}
	if ctx.Err() != nil {
		length = max(min(d.Elapsed()-l.Warmup, length), 1)
	}
	into.Elapsed += length
	both := own.Both()
	into.Rounds = append(into.Rounds, Round{
		PerSecond: float64(both.Count()-own.Unsent) / length.Seconds(),
		P99:       float64(both.Percentile(99)) / 1e3,
	})
	return nil
}
