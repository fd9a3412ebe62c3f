package clustered

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// queue is a way in which applications hand work to each other. In a command # stands for an
// element, % for a number from 0 to 2, and _ for a space that separates no arguments.
type queue struct {
	name string
	put  []string // in a pipeline or, with MULTI, a transaction
	take []string // the last reply names the element that was taken
}

func queues() []queue {
	return []queue{
		{"lists", []string{"RPUSH l% #"}, []string{"BLPOP l0 l1 l2 1"}},
		{"moves", []string{"LPUSH from #"}, []string{"BLMOVE from to RIGHT LEFT 1"}},
		{"sorted sets", []string{"ZADD z% 1 #"}, []string{"BZPOPMIN z0 z1 z2 1"}},
		{"streams", []string{"XADD s * v #"}, []string{"XREADGROUP GROUP g c COUNT 1 BLOCK 1000 STREAMS s >"}},
		{"transactions", []string{"MULTI", "SADD known #", "LPUSH jobs #", "EXEC"}, []string{"BRPOP urgent jobs 1"}},
		{"scripts", []string{"EVAL redis.call('set','body:'..ARGV[1],1)redis.call('lpush','due',ARGV[1]) 0 #"},
			[]string{"EVAL local_e=redis.call('rpop','due')_if_e_then_redis.call('del','body:'..e)_end_return_e 0"}},
		{"functions", []string{"FCALL give 0 #"}, []string{"FCALL fetch 0"}},
	}
}

const giveAndFetch = `#!lua name=queue
redis.register_function('give', function(keys, args) return redis.call('lpush', 'given', args[1]) end)
redis.register_function('fetch', function() return redis.call('rpop', 'given') end)`

// work is what went through a queue.
type work struct {
	queue
	t       *testing.T
	put     atomic.Int64 // elements so far
	mu      sync.Mutex
	acked   map[string]bool // guarded by mu; false: nobody knows whether it was put
	taken   map[string]int  // guarded by mu
	unclear int             // guarded by mu; takes of which nobody knows what they took
}

var elementOf = regexp.MustCompile(`"(e\d+)"`)

// all sends commands and returns the last reply.
func (k *work) all(w *harness.Wire, commands []string, element string, n int64) (last string) {
	for _, line := range commands {
		line = strings.NewReplacer("%", fmt.Sprint(n%3), "#", element).Replace(line)
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "_", " ")
		}
		w.Send(words...)
	}
	for range commands {
		last = w.Reply(k.t)
	}
	return last
}

func (k *work) give(w *harness.Wire) {
	n := k.put.Add(1)
	e := fmt.Sprint("e", n)
	reply := k.all(w, k.queue.put, e, n)
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case strings.Contains(reply, "UNKNOWNOUTCOME"):
		k.acked[e] = false
	case !strings.HasPrefix(reply, "(error)"):
		k.acked[e] = true
	case !strings.Contains(reply, "CLUSTERDOWN"):
		k.t.Errorf("%s: %s", k.name, reply)
	}
}

func (k *work) fetch(w *harness.Wire) (found bool) {
	reply := k.all(w, k.take, "", 0)
	k.mu.Lock()
	defer k.mu.Unlock()
	if m := elementOf.FindStringSubmatch(reply); m != nil {
		k.taken[m[1]]++
		return true
	}
	if strings.Contains(reply, "UNKNOWNOUTCOME") {
		k.unclear++
	} else if strings.HasPrefix(reply, "(error)") && !strings.Contains(reply, "CLUSTERDOWN") {
		k.t.Errorf("%s: %s", k.name, reply)
	}
	return false
}

// missing are the elements that were acknowledged and not taken.
func (k *work) missing() (list []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for e, acked := range k.acked {
		if acked && k.taken[e] == 0 {
			list = append(list, e)
		}
	}
	return list
}

func (k *work) check() {
	missing := k.missing()
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(missing) > k.unclear {
		k.t.Errorf("%s: %d of %d elements are lost: %v", k.name, len(missing), len(k.acked), missing)
	}
	for e, n := range k.taken {
		if _, put := k.acked[e]; n != 1 || !put {
			k.t.Errorf("%s: %s was taken %d times, put: %v", k.name, e, n, put)
		}
	}
	k.t.Logf("%s: %d put, %d taken, %d takes unclear", k.name, len(k.acked), len(k.taken), k.unclear)
}

// inDatabase is a client of a node, in database 5.
func inDatabase(t *testing.T, addr string) *harness.Wire {
	w := harness.DialWire(t, addr)
	harness.Expect(t, w, "SELECT 5", "OK")
	return w
}

// survivesItsLeader kills the leader while others wait for elements, put them and take
// them: none is lost, none is taken twice, and no client is stuck.
func survivesItsLeader(t *testing.T, c *testcluster.InProcess) {
	leader := 0
	for c.PartitionsLed(leader) == 0 {
		leader++
	}
	others := []string{c.Nodes[(leader+1)%3].Addr(), c.Nodes[(leader+2)%3].Addr()}
	first := inDatabase(t, others[0]).WithPreciseErrors(t)
	harness.Expect(t, first, "XGROUP CREATE s g $ MKSTREAM", "OK")
	first.Send("FUNCTION", "LOAD", "REPLACE", giveAndFetch)
	first.Reply(t)
	waiting := waitForKeys(t, others)
	ear := harness.DialWire(t, others[1])
	ear.Do(t, "SUBSCRIBE news")
	watching := inDatabase(t, others[0]).WithPreciseErrors(t)
	harness.Expect(t, watching, "WATCH n", "OK", "MULTI", "OK", "INCR watched", "QUEUED")

	var all []*work
	var putting, taking sync.WaitGroup
	stop, drained := make(chan struct{}), make(chan struct{})
	for _, q := range queues() {
		k := &work{queue: q, t: t, acked: map[string]bool{}, taken: map[string]int{}}
		all = append(all, k)
		for _, addr := range others {
			give, fetch := inDatabase(t, addr).WithPreciseErrors(t), inDatabase(t, addr).WithPreciseErrors(t)
			putting.Go(func() { until(stop, func() { k.give(give) }) })
			taking.Go(func() { until(drained, func() { k.fetch(fetch) }) })
		}
	}
	counted := countTogether(t, others, stop, &putting)
	enough := func(more int64) {
		from := make([]int64, len(all))
		for i, k := range all {
			from[i] = k.put.Load()
		}
		c.Await("all queues are used", func() bool {
			for i, k := range all {
				if k.put.Load() < from[i]+more {
					return false
				}
			}
			return true
		})
	}
	enough(30)
	c.Nodes[leader].Node().Close()
	c.Nodes = append(c.Nodes[:leader:leader], c.Nodes[leader+1:]...)
	enough(30)
	close(stop)
	putting.Wait()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		left := 0
		for _, k := range all {
			left += len(k.missing())
		}
		if left == 0 {
			break
		}
	}
	close(drained)
	taking.Wait()
	for _, k := range all {
		k.check()
	}
	counted()
	if got := watching.Do(t, "EXEC"); got != "(nil)" && got != "1) (integer) 1" {
		t.Errorf("EXEC after WATCH before the leader died: %s", got)
	}
	harness.Expect(t, first, "PUBLISH news today", "...")
	if got := ear.Reply(t); !strings.Contains(got, "today") {
		t.Errorf("a subscriber hears %q", got)
	}
	waiting(first)
}

func until(stop chan struct{}, do func()) {
	for {
		select {
		case <-stop:
			return
		default:
			do()
		}
	}
}

// waitForKeys has clients wait for ever for what comes after the failover; what it returns
// brings it.
func waitForKeys(t *testing.T, addrs []string) (serve func(w *harness.Wire)) {
	type wait struct{ call, bring, want string }
	waits := []wait{
		{"BLPOP late0 late1 0", "RPUSH late1 x", "1) \"late1\"\n2) \"x\""},
		{"BRPOP late2 late3 0", "RPUSH late2 x", "1) \"late2\"\n2) \"x\""},
		{"BLMOVE late4 late5 LEFT LEFT 0", "RPUSH late4 x", "\"x\""},
		{"BLMPOP 0 2 late6 late7 LEFT", "RPUSH late7 x", "1) \"late7\"\n2) 1) \"x\""},
		{"BZPOPMAX late8 late9 0", "ZADD late9 1 x", "1) \"late9\"\n2) \"x\"\n3) \"1\""},
		{"XREAD BLOCK 0 STREAMS late10 $", "XADD late10 1-1 k x", "1) 1) \"late10\"\n   2) 1) 1) \"1-1\"\n         2) 1) \"k\"\n            2) \"x\""},
	}
	var blocked []*harness.Wire
	for i, x := range waits {
		w := inDatabase(t, addrs[i%len(addrs)])
		w.Send(strings.Fields(x.call)...)
		blocked = append(blocked, w)
	}
	return func(w *harness.Wire) {
		for i, x := range waits {
			if got := w.Do(t, x.bring); strings.HasPrefix(got, "(error)") {
				t.Errorf("%s: %s", x.bring, got)
			}
			if got := blocked[i].BlockedReply(t, x.call); got != x.want {
				t.Errorf("%s: %q, want %q", x.call, got, x.want)
			}
		}
	}
}

// countTogether has clients add to one number by WATCH, GET and SET. What it returns
// compares the number with what was acknowledged.
func countTogether(t *testing.T, addrs []string, stop chan struct{}, work *sync.WaitGroup) (check func()) {
	var acked, unclear atomic.Int64
	for _, addr := range addrs {
		w := inDatabase(t, addr).WithPreciseErrors(t)
		work.Go(func() {
			until(stop, func() {
				if got := w.Do(t, "WATCH total"); got != "OK" {
					return
				}
				n, was := 0, w.Do(t, "GET total")
				if _, err := fmt.Sscanf(was, "\"%d\"", &n); err != nil && was != "(nil)" {
					harness.Expect(t, w, "UNWATCH", "OK")
					return
				}
				harness.Expect(t, w, "MULTI", "OK", fmt.Sprint("SET total ", n+1), "QUEUED")
				switch got := w.Do(t, "EXEC"); {
				case strings.Contains(got, "OK"):
					acked.Add(1)
				case strings.Contains(got, "UNKNOWNOUTCOME"):
					unclear.Add(1)
				case got != "(nil)" && !strings.Contains(got, "CLUSTERDOWN"):
					t.Errorf("EXEC: %s", got)
				}
			})
		})
	}
	return func() {
		n := int64(0)
		fmt.Sscanf(inDatabase(t, addrs[0]).WithPreciseErrors(t).Do(t, "GET total"), "\"%d\"", &n)
		if n < acked.Load() || n > acked.Load()+unclear.Load() {
			t.Errorf("%d counted, %d acknowledged, %d unclear", n, acked.Load(), unclear.Load())
		}
		t.Logf("%d counted, %d acknowledged, %d unclear", n, acked.Load(), unclear.Load())
	}
}
