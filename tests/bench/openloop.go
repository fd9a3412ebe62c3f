package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// latencies are those of answers, and how many were errors.
type latencies struct {
	ms     []float64
	errors int
	odd    string // one of the errors
}

func (l *latencies) quantile(percent float64) float64 {
	if len(l.ms) == 0 {
		return 0
	}
	slices.Sort(l.ms)
	return l.ms[min(int(float64(len(l.ms))*percent/100), len(l.ms)-1)]
}

// openLoop is clients that send at times that were fixed before, whether or not they
// have their answers; a latency counts from the time fixed. Half reads, half writes of
// keys of their own.
type openLoop struct {
	clients []*openClient
	quit    atomic.Bool
	work    sync.WaitGroup

	mu  sync.Mutex
	got latencies // guarded by mu
	err error     // guarded by mu
}

type openClient struct {
	loop   *openLoop
	id     int
	conn   *peer.Client
	sent   chan posed
	acked  [joinKeys]int // of each key, the last value that was acknowledged
	seq    int
	doubts [joinKeys]bool // a write ended with an error
}

type posed struct {
	due   time.Time
	key   int
	value int // 0: a read
}

func startOpenLoop(t target, rate float64) *openLoop {
	l := &openLoop{}
	for i := range joinClients {
		conn, err := peer.Dial(t.nodes[i%len(t.nodes)].Addr)
		if err != nil {
			l.fail(err)
			continue
		}
		c := &openClient{loop: l, id: i, conn: conn, sent: make(chan posed, 1<<16)}
		l.clients = append(l.clients, c)
		each := time.Duration(float64(time.Second) * joinClients / rate)
		l.work.Go(func() { c.send(time.Now().Add(each*time.Duration(i)/joinClients), each) })
		l.work.Go(c.receive)
	}
	return l
}

func (l *openLoop) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
}

func (c *openClient) key(i int) string { return fmt.Sprintf("own:%d:%d", c.id, i) }

func (c *openClient) send(due time.Time, each time.Duration) {
	defer close(c.sent)
	for i := 0; !c.loop.quit.Load(); i++ {
		time.Sleep(time.Until(due))
		r := posed{due: due, key: i / 2 % joinKeys}
		if i%2 == 0 {
			c.seq++
			r.value = c.seq
			c.conn.Queue("SET", c.key(r.key), fmt.Sprintf("%d:%s", r.value, hundredBytes))
		} else {
			c.conn.Queue("GET", c.key(r.key))
		}
		c.sent <- r
		if err := c.conn.Flush(); err != nil {
			c.loop.fail(err)
			return
		}
		due = due.Add(each)
	}
}

func (c *openClient) receive() {
	for r := range c.sent {
		_, err := c.conn.Read()
		took := time.Since(r.due)
		bad, refused := err.(peer.ErrReply)
		if err != nil && !refused {
			c.loop.fail(err)
			return
		}
		c.loop.mu.Lock()
		c.loop.got.ms = append(c.loop.got.ms, float64(took.Microseconds())/1000)
		if refused {
			c.loop.got.errors++
			c.loop.got.odd = bad.Error()
		}
		c.loop.mu.Unlock()
		switch {
		case r.value != 0 && refused:
			c.doubts[r.key] = true
		case r.value != 0:
			c.acked[r.key], c.doubts[r.key] = r.value, false
		}
	}
}

// cut returns what was measured since the last cut.
func (l *openLoop) cut() latencies {
	l.mu.Lock()
	defer l.mu.Unlock()
	got := l.got
	l.got = latencies{}
	return got
}

// stop ends the clients, and counts the keys that do not have the last value that was
// acknowledged.
func (l *openLoop) stop() (lost int, err error) {
	l.quit.Store(true)
	l.work.Wait()
	defer func() {
		for _, c := range l.clients {
			c.conn.Close()
		}
	}()
	if l.err != nil {
		return 0, l.err
	}
	for _, c := range l.clients {
		for k, want := range c.acked {
			if want == 0 || c.doubts[k] {
				continue
			}
			r, err := c.conn.Do("GET", c.key(k))
			if err != nil {
				return lost, err
			}
			if text, _ := r.(string); !strings.HasPrefix(text, fmt.Sprint(want, ":")) {
				lost++
			}
		}
	}
	return lost, nil
}
