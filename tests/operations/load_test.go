package operations

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// load is plain clients that write pipelines through all nodes, reconnecting when a
// connection ends, and remember what was acknowledged.
type load struct {
	t          *testing.T
	cluster    *testcluster.Cluster
	stop       chan struct{}
	writers    sync.WaitGroup
	acked      atomic.Int64
	reconnects atomic.Int64
	slowest    atomic.Int64 // ns from a pipeline's first byte to its last reply
	mu         sync.Mutex   // guards errs
	errs       []string     // replies that are errors
	sets       []*series
	downs      bool // CLUSTERDOWN and unknown outcomes are to be expected
}

// series is what one writer wrote: SETs of growing numbers, and INCRs.
type series struct {
	id      int
	set     [pipelined]int64 // last acknowledged value by key
	tried   [pipelined]int64 // last value sent
	counted int64            // INCRs acknowledged
	unclear int64            // INCRs without an answer
}

const pipelined = 16

// startLoad begins so many writers.
func startLoad(t *testing.T, r *testcluster.Cluster, writers int, downs bool) *load {
	l := &load{t: t, cluster: r, stop: make(chan struct{}), downs: downs}
	for i := range writers {
		s := &series{id: i}
		l.sets = append(l.sets, s)
		l.writers.Go(func() { l.write(s) })
	}
	return l
}

func (l *load) end() {
	close(l.stop)
	l.writers.Wait()
}

func (l *load) ended() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

// write goes on over as many connections as it takes.
func (l *load) write(s *series) {
	for at := s.id; !l.ended(); at++ {
		b := l.cluster.Node(at % l.cluster.Size())
		c, err := b.Dial()
		if err != nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		for !l.ended() {
			if err := l.pipeline(c, s); err != nil {
				l.reconnects.Add(1)
				break
			}
		}
		c.Close()
	}
}

// pipeline sends SETs and an INCR at once. An error is the connection's.
func (l *load) pipeline(c *peer.Client, s *series) error {
	for k := range pipelined {
		s.tried[k]++
		c.Queue("SET", s.key(k), strconv.FormatInt(s.tried[k], 10))
	}
	c.Queue("INCR", s.counter())
	began := time.Now()
	s.unclear++
	if err := c.Flush(); err != nil {
		return err
	}
	for k := range pipelined + 1 {
		_, err := c.Read()
		var reply peer.ErrReply
		switch {
		case errors.As(err, &reply):
			l.note(string(reply))
		case err != nil:
			return err
		case k < pipelined:
			s.set[k] = s.tried[k]
			l.acked.Add(1)
		default:
			s.counted++
			s.unclear--
			l.acked.Add(1)
		}
	}
	took := int64(time.Since(began))
	for was := l.slowest.Load(); took > was && !l.slowest.CompareAndSwap(was, took); was = l.slowest.Load() {
	}
	return nil
}

func (l *load) note(reply string) {
	reply = strings.TrimPrefix(reply, respconn.OutagePrefix)
	if l.downs && (strings.HasPrefix(reply, "CLUSTERDOWN") || strings.HasPrefix(reply, "UNKNOWNOUTCOME")) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errs = append(l.errs, reply)
}

func (s *series) key(k int) string { return fmt.Sprintf("set:%d:%d", s.id, k) }
func (s *series) counter() string  { return fmt.Sprintf("count:%d", s.id) }

// check counts: nothing acknowledged is lost, nothing was applied twice.
func (l *load) check(b *testcluster.Node) {
	t := l.t
	t.Helper()
	t.Logf("%d writes acknowledged, %d reconnects, slowest pipeline %s", l.acked.Load(), l.reconnects.Load(), time.Duration(l.slowest.Load()).Round(time.Millisecond))
	for i, e := range l.errs {
		if i < 5 {
			t.Errorf("a reply was %q", e)
		}
	}
	c := b.Client(t)
	for _, s := range l.sets {
		for k := range pipelined {
			got, err := c.Do("GET", s.key(k))
			if err != nil {
				t.Fatalf("GET: %v", err)
			}
			text, _ := got.(string)
			n, _ := strconv.ParseInt(text, 10, 64) //nolint:errcheck // 0 shows
			if n < s.set[k] || n > s.tried[k] {
				t.Errorf("%s is %d: %d was acknowledged, %d sent", s.key(k), n, s.set[k], s.tried[k])
			}
		}
		got, err := c.Do("INCRBY", s.counter(), "0")
		if n, _ := got.(int64); err != nil || n < s.counted || n > s.counted+s.unclear {
			t.Errorf("%s is %v (%v): %d acknowledged, %d unclear", s.counter(), got, err, s.counted, s.unclear)
		}
	}
}
