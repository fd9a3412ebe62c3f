package bench

import (
	"bufio"
	"context"
	"math"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// toy is a server that knows GET, SET and UNLINK.
type toy struct {
	net.Listener
	mu     sync.Mutex // guards what follows
	keys   map[string]bool
	outs   int // keys that do not begin with the prefix
	served int
	stall  time.Duration // of the next answer
}

const toyPrefix = "cached-bench:t:"

func newToy(t *testing.T) *toy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &toy{Listener: l, keys: map[string]bool{}}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go s.serve(c)
		}
	}()
	return s
}

func (s *toy) serve(c net.Conn) {
	defer c.Close()
	in := bufio.NewReader(c)
	line := func() string { text, _ := in.ReadString('\n'); return strings.TrimSpace(text) }
	for {
		head := line()
		if head == "" {
			return
		}
		words := make([]string, 0, 3)
		for range head[1] - '0' {
			line()
			words = append(words, line())
		}
		c.Write([]byte(s.answer(words)))
	}
}

func (s *toy) answer(words []string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	time.Sleep(s.stall)
	s.stall = 0
	s.served++
	if !strings.HasPrefix(words[1], toyPrefix) {
		s.outs++
	}
	switch words[0] {
	case "SET":
		s.keys[words[1]] = true
		return "+OK\r\n"
	case "UNLINK":
		delete(s.keys, words[1])
		return ":1\r\n"
	case "GET":
		if s.keys[words[1]] {
			return "$3\r\nabc\r\n"
		}
		return "$-1\r\n"
	}
	return "-ERR unknown\r\n"
}

// plain and wrapped are the two ways to send: by epoll, and by goroutines.
func (s *toy) plain() (net.Conn, error) { return net.Dial("tcp", s.Addr().String()) }

func (s *toy) wrapped() (net.Conn, error) {
	c, err := s.plain()
	return struct{ net.Conn }{c}, err
}

func load() Load {
	return Load{Conns: 3, Depth: 2, Threads: 2, Reads: 0.5, Keys: 100, Value: 3, Duration: 200 * time.Millisecond, Rounds: 2, Prefix: toyPrefix}
}

func TestARunLeavesNothingAndTouchesNothingElse(t *testing.T) {
	for name, wrap := range map[string]bool{"epoll": false, "goroutines": true} {
		t.Run(name, func(t *testing.T) {
			s := newToy(t)
			dial := s.plain
			if wrap {
				dial = s.wrapped
			}
			got, err := Run(t.Context(), load(), []Server{{"a", dial}, {"b", dial}})
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range got {
				if r.Reads.Count() == 0 || r.Writes.Count() == 0 || r.Errors > 0 || r.Missed > 0 || len(r.Rounds) != 2 {
					t.Errorf("%+v", r)
				}
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.keys) > 0 || s.outs > 0 {
				t.Errorf("%d keys are left, %d commands were for others", len(s.keys), s.outs)
			}
		})
	}
}

// TestAnInterruptedRunDeletesItsKeys, too.
func TestAnInterruptedRunDeletesItsKeys(t *testing.T) {
	s := newToy(t)
	ctx, cancel := context.WithCancel(t.Context())
	l := load()
	l.Duration = time.Hour
	l.Progress = func(p Progress) {
		if p.What == "measuring" {
			cancel()
		}
	}
	if _, err := Run(ctx, l, []Server{{"a", s.plain}}); err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.keys) > 0 {
		t.Errorf("%d keys are left", len(s.keys))
	}
}

// TestWaitingCountsInAnOpenLoop: while the server stalls, requests go on being due.
func TestWaitingCountsInAnOpenLoop(t *testing.T) {
	const stall, rate = 100 * time.Millisecond, 2000
	for name, wrap := range map[string]bool{"epoll": false, "goroutines": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newToy(t)
			dial := s.plain
			if wrap {
				dial = s.wrapped
			}
			l := load()
			l.Conns, l.Depth, l.Rate, l.Rounds, l.Duration = 1, 1, rate, 1, 200*time.Millisecond
			l.Progress = func(p Progress) {
				if p.What == "measuring" {
					s.mu.Lock()
					defer s.mu.Unlock()
					s.stall = stall
				}
			}
			got, err := Run(t.Context(), l, []Server{{"a", dial}})
			if err != nil {
				t.Fatal(err)
			}
			all := got[0].Both()
			slow := int64(0)
			for _, bar := range all.h.Distribution() {
				if time.Duration(bar.From) > stall/2 {
					slow += bar.Count
				}
			}
			// Half of the stall's requests waited for more than half of it. A closed loop has one.
			if want := int64(rate * stall.Seconds() / 2 * 0.9); slow < want {
				t.Errorf("%d requests waited for more than %s, want %d at least; %d in all", slow, stall/2, want, all.Count())
			}
			if due := int64(rate * l.Duration.Seconds()); all.Count() < due*9/10 {
				t.Errorf("%d requests of %d", all.Count(), due)
			}
		})
	}
}

// TestSkewedKeysFollowZipf compares frequencies with the formula.
func TestSkewedKeysFollowZipf(t *testing.T) {
	suite.Long(t)
	const keys, skew = 1000, 0.99
	p := newPicks(keys, skew)
	count := make([]float64, keys)
	for _, k := range p.drawn {
		count[k]++
	}
	sum := zeta(keys, skew)
	for _, rank := range []int{0, 1, 9, 99} {
		want := math.Pow(float64(rank+1), -skew) / sum
		if got := count[rank] / drawnPicks; math.Abs(got-want) > want/4 {
			t.Errorf("key %d: %.4f of the requests, want %.4f", rank, got, want)
		}
	}
	for _, n := range []int{1, 2, 3} {
		for _, k := range newPicks(n, skew).drawn[:1000] {
			if int(k) >= n {
				t.Fatalf("key %d of %d", k, n)
			}
		}
	}
}

func TestRatiosAreOfRounds(t *testing.T) {
	a := &Result{Rounds: []Round{{100, 1}, {10, 1}, {40, 1}}}
	b := &Result{Rounds: []Round{{50, 1}, {5, 1}, {40, 1}}}
	if got := Ratio(a, b, func(r Round) float64 { return r.PerSecond }); got != 2 {
		t.Errorf("%v", got)
	}
}
