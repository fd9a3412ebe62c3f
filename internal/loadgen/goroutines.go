package loadgen

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// runGoroutines serves each connection with its own goroutine. It is used for TLS, and on systems without epoll.
func (d *Driver) runGoroutines(conns []net.Conn) error {
	var mu sync.Mutex // guards s, from which any free connection takes the next batch
	s := d.newSchedule(0, 1)
	takeBatch := func() (due time.Duration, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if due, ok = s.peek(d.Elapsed()); ok {
			s.advance()
		}
		return due, ok && !d.cancelled.Load()
	}
	workloads, errs := make([]Workload, len(conns)), make([]error, len(conns))
	var wg sync.WaitGroup
	for i, c := range conns {
		wg.Go(func() {
			workloads[i] = d.NewWorkload(i)
			errs[i] = d.serveConn(c, &Batch{Conn: i}, workloads[i], takeBatch)
		})
	}
	wg.Wait()
	s.reportUnsent(workloads[0])
	return errtext.Join(errs...)
}

func (d *Driver) serveConn(c net.Conn, b *Batch, w Workload, takeBatch func() (time.Duration, bool)) error {
	buf := make([]byte, 64<<10)
	for {
		due, ok := takeBatch()
		if !ok {
			return nil
		}
		sleep(due - d.Elapsed())
		if b.reset(due); !w.Next(b) {
			return nil
		}
		for b.Expect > 0 {
			c.SetDeadline(time.Now().Add(ReplyTimeout)) //nolint:errcheck // the write fails too
			// This check comes second, because the line above may have overwritten the drain deadline.
			if d.cancelled.Load() {
				return nil
			}
			if err := d.roundTrip(c, b, buf); err != nil {
				return err
			}
			w.Answered(b)
		}
	}
}

func (d *Driver) roundTrip(c net.Conn, b *Batch, buf []byte) error {
	if _, err := c.Write(b.Out); err != nil {
		return err
	}
	for b.Expect > 0 {
		n, err := c.Read(buf)
		if err != nil {
			if errors.Is(err, io.EOF) {
				return errtext.Reword(err, "the server closed a connection")
			}
			return err
		}
		if err := d.countReplies(b, buf[:n]); err != nil {
			return err
		}
	}
	return nil
}
