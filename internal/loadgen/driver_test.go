package loadgen

import (
	"bufio"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// dialEcho returns connections to a server that sends each line back, so a request is its own reply.
func dialEcho(t *testing.T, n int, plain bool) []net.Conn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conns := make([]net.Conn, n)
	for i := range conns {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close(); server.Close() })
		go io.Copy(server, bufio.NewReader(server)) //nolint:errcheck // the driver reports it
		if conns[i] = client; !plain {
			conns[i] = struct{ net.Conn }{client}
		}
	}
	return conns
}

// forEachTransport runs test with epoll, where available, and with goroutines.
func forEachTransport(t *testing.T, test func(t *testing.T, conns []net.Conn)) {
	for name, plain := range map[string]bool{"plain": true, "wrapped": false} {
		t.Run(name, func(t *testing.T) { test(t, dialEcho(t, 3, plain)) })
	}
}

// script is a Workload that all senders share.
type script struct {
	request, followUp      string
	expect                 int
	left, answered, unsent atomic.Int64
}

func (s *script) forSender(int) Workload { return s }

func (s *script) Next(b *Batch) bool {
	b.Out, b.Expect = append(b.Out, s.request...), s.expect
	return s.left.Add(-1) >= 0
}

func (s *script) Answered(b *Batch) {
	s.answered.Add(1)
	if s.followUp != "" && b.Tag == 0 {
		b.Out, b.Expect, b.Tag = append(b.Out[:0], s.followUp...), 1, 1
	}
}

func (s *script) Unsent(time.Duration) { s.unsent.Add(1) }

func TestClosedLoopSendsAllBatchesAndFollowUps(t *testing.T) {
	forEachTransport(t, func(t *testing.T, conns []net.Conn) {
		s := &script{request: "+OK\r\n-counted\r\n", expect: 2, followUp: ":1\r\n"}
		s.left.Store(100)
		d := Driver{NewWorkload: s.forSender, Threads: 2}
		if err := d.Run(t.Context(), conns); err != nil || s.answered.Load() != 200 {
			t.Errorf("Run = %v after %d answers, want 200", err, s.answered.Load())
		}
	})
}

func TestOpenLoopAccountsForEveryDueBatch(t *testing.T) {
	forEachTransport(t, func(t *testing.T, conns []net.Conn) {
		s := &script{request: "+OK\r\n", expect: 1}
		s.left.Store(1000)
		d := Driver{NewWorkload: s.forSender, Threads: 2, Rate: 1000, Duration: 20 * time.Millisecond}
		if err := d.Run(t.Context(), conns); err != nil || s.answered.Load()+s.unsent.Load() != 20 {
			t.Errorf("Run = %v with %d answered and %d unsent, want 20 in total", err, s.answered.Load(), s.unsent.Load())
		}
	})
}

// A failed transaction has fewer replies than expected, so the driver must not wait for the rest.
func TestFailOnErrorDoesNotWaitForRemainingReplies(t *testing.T) {
	forEachTransport(t, func(t *testing.T, conns []net.Conn) {
		s := &script{request: "-EXECABORT\r\n", expect: 3}
		s.left.Store(1)
		d := Driver{NewWorkload: s.forSender, Threads: 1, FailOnError: true}
		if err := d.Run(t.Context(), conns); err == nil || !strings.Contains(err.Error(), "EXECABORT") {
			t.Errorf("Run = %v", err)
		}
	})
}

// In a Poisson process, 1 - 1/e of the gaps are shorter than the mean. Both limits are over ten standard deviations wide.
func TestRandomScheduleHasExponentialGaps(t *testing.T) {
	const n = 100_000
	s := (&Driver{Rate: 1000, Random: true}).newSchedule(0, 1)
	short := 0
	for range n {
		before := s.next
		if s.advance(); s.next-before < time.Millisecond {
			short++
		}
	}
	if s.next < 96*time.Second || s.next > 104*time.Second || short < 61_000 || short > 65_500 {
		t.Errorf("%d batches took %s with %d short gaps, want about 100 s and 63,200", n, s.next, short)
	}
}
