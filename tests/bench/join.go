package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/peer"
)

// The join chapter: a fourth node comes to three that hold data, while clients go on.

const (
	joinValue   = 1 << 10 // bytes of the data that is moved
	joinClients = 50
	joinKeys    = 200 // of each client
	joinShare   = 0.3 // of what the cluster can do, asked for in an open loop
	joinBefore  = 8 * time.Second
	joinLimit   = 3 * time.Minute
)

// join measures how long it takes until a new node has its share, and what clients
// notice of it.
func (b *bench) join() error {
	total, times := 1<<30, 3
	if b.quick {
		total, times = total>>2, 1
	}
	if err := b.joinTimes(times, total, ""); err != nil {
		return err
	}
	return b.joinTimes(times, total, "with `fill-rate 0`: ", "--fill-rate", "0")
}

// joinTimes reports the middle of several runs, with a label before each row and further settings of all nodes.
func (b *bench) joinTimes(times, total int, label string, settings ...string) error {
	var runs [][]row
	for range times {
		rows, err := b.joinOnce(total, settings)
		if err != nil {
			return err
		}
		runs = append(runs, rows)
	}
	for i := range runs[0] {
		r := middle(runs, i)
		r.What = label + r.What
		b.report.add(r)
	}
	return nil
}

// middle is the row of the run that has the middle figure; of mistakes it is the worst.
func middle(runs [][]row, i int) row {
	var same []row
	var raw []float64
	for _, r := range runs {
		same, raw = append(same, r[i]), append(raw, r[i].Ours)
	}
	slices.SortStableFunc(same, func(a, b row) int { return cmp.Compare(a.Ours, b.Ours) })
	chosen := same[len(same)/2]
	if chosen.Unit == "calls" || chosen.Unit == "keys" {
		chosen = same[len(same)-1]
	}
	chosen.RawOurs = raw
	return chosen
}

// joinOnce has a fourth node join three that hold so many bytes.
func (b *bench) joinOnce(total int, settings []string) ([]row, error) {
	t, err := b.threeNodes(0, settings...)
	if err != nil {
		return nil, err
	}
	defer func() { t.close() }()
	if err := fill(t, total/joinValue); err != nil {
		return nil, err
	}
	leads, err := leaders(t)
	if err != nil {
		return nil, err
	}
	most, err := halfAndHalf(leads).outcome()
	if err != nil {
		return nil, err
	}
	rate := most.rps * joinShare
	open := startOpenLoop(t, rate)
	time.Sleep(joinBefore)
	before := open.cut()
	m, err := b.fourth(&t, settings)
	meanwhile := open.cut()
	lost, more := open.stop()
	if err = firstError(err, more); err != nil {
		return nil, err
	}
	return joinRows(m, before, meanwhile, lost, rate), verifyReplicas(t)
}

// halfAndHalf sends as many GETs as SETs, as the open loop does.
func halfAndHalf(leads map[string]func(int) bool) *drive {
	w := newWay("get", joinClients, 1, 120_000)
	d := clusterDrive(w, leads)
	w.op = "set"
	get, set := d.request, clusterDrive(w, leads).request
	d.request = func(server, i int) [][]string {
		if i%2 == 0 {
			return get(server, i)
		}
		return set(server, i)
	}
	return d
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// fill writes the data that will be moved, by some connections to all nodes.
func fill(t trio, keys int) error {
	const loaders, depth = 6, 64
	value := strings.Repeat("v", joinValue)
	errs := make(chan error, loaders)
	for l := range loaders {
		go func() {
			c, err := peer.Dial(t.nodes[l%3].Addr)
			if err != nil {
				errs <- err
				return
			}
			defer c.Close()
			for i := l; i < keys && err == nil; {
				n := 0
				for ; n < depth && i < keys; i += loaders {
					c.Queue("SET", fmt.Sprintf("data:%09d", i), value)
					n++
				}
				err = c.Flush()
				for ; n > 0 && err == nil; n-- {
					_, err = c.Read()
				}
			}
			errs <- err
		}()
	}
	for range loaders {
		if err := <-errs; err != nil {
			return fmt.Errorf("the data cannot be written: %w", err)
		}
	}
	return nil
}

// moved is what was seen of a join.
type moved struct {
	begun, done time.Duration // from the new node's start to the first move and to the last
	dataset     int64         // bytes that the new node holds at the end
	replicas    int
}

// fourth starts one more node and waits until it has its share.
func (b *bench) fourth(t *trio, settings []string) (m moved, err error) {
	ports, err := freePorts(2)
	if err != nil {
		return m, err
	}
	var buses []string
	c, err := peer.Dial(t.nodes[0].Addr)
	if err != nil {
		return m, err
	}
	defer c.Close()
	st, err := askStatus(c)
	if err != nil {
		return m, err
	}
	old := map[string]bool{}
	for _, n := range st.Nodes {
		old[n.ID] = true
		buses = append(buses, fmt.Sprintf("127.0.0.1:%d", n.BusPort))
	}
	start := time.Now()
	own := []string{"--join", strings.Join(buses, ","), "--cluster-port", strconv.Itoa(ports[0]), "--bus-port", strconv.Itoa(ports[1])}
	p, err := peer.Start(peer.Cached(b.cached, slices.Concat(own, settings)...))
	if err != nil {
		return m, err
	}
	t.nodes, t.doors = append(t.nodes, p), append(t.doors, ports[0])
	for ; time.Since(start) < joinLimit; time.Sleep(50 * time.Millisecond) {
		if st, err = askStatus(c); err != nil {
			return m, err
		}
		if m.begun == 0 && len(st.Moves) > 0 {
			m.begun = time.Since(start)
		}
		i := slices.IndexFunc(st.Nodes, func(n cluster.NodeStatus) bool { return !old[n.ID] })
		if i < 0 || st.Nodes[i].Replicas == 0 {
			continue
		}
		if n := st.Nodes[i]; n.Replicas == n.Wanted && n.Filling == 0 && len(st.Moves) == 0 && st.Healthy == st.Count {
			m.done, m.dataset, m.replicas = time.Since(start), n.Dataset, n.Replicas
			return m, nil
		}
	}
	return m, fmt.Errorf("after %s the new node has not its share: %+v", joinLimit, st.Moves)
}

func askStatus(c *peer.Client) (*cluster.Status, error) {
	r, err := c.Do("NODE", "STATUS")
	if err != nil {
		return nil, err
	}
	var st cluster.Status
	return &st, json.Unmarshal([]byte(r.(string)), &st)
}

func joinRows(m moved, before, meanwhile latencies, lost int, rate float64) (rows []row) {
	note := fmt.Sprintf("%d replicas, %d MB; open loop of %.0f/s, half GET, half SET", m.replicas, m.dataset>>20, rate)
	add := func(what, unit string, v, bound float64, target func(v, bound, accept float64) (string, string), note string) {
		r := row{Chapter: "join", What: what, Unit: unit, Ours: v, Note: note}
		if target != nil {
			r.Target, r.Met = target(v, bound, 0)
		}
		rows = append(rows, r)
	}
	add("a fourth node: from its start to the first move", "s", m.begun.Seconds(), 5, limit, "")
	add("until it has its share", "s", m.done.Seconds(), 0, nil, note)
	add("data moved, from the first move to the last", "MB/s", float64(m.dataset)/1e6/(m.done-m.begun).Seconds(), 300, floor, "")
	add("p99 of clients before", "ms", before.quantile(99), 0, nil, "")
	add("p99 of clients meanwhile, over before", "x", meanwhile.quantile(99)/before.quantile(99), 1.5, limit,
		fmt.Sprintf("p50 %.2f and %.2f ms, p99.9 %.2f and %.2f ms", before.quantile(50), meanwhile.quantile(50), before.quantile(99.9), meanwhile.quantile(99.9)))
	add("answers with an error, of "+fmt.Sprint(len(before.ms)+len(meanwhile.ms)), "calls", float64(before.errors+meanwhile.errors), 0, limit, before.odd+meanwhile.odd)
	add("writes lost", "keys", float64(lost), 0, limit, "")
	return rows
}

// verifyReplicas has all replicas compared.
func verifyReplicas(t trio) error {
	c, err := peer.Dial(t.nodes[0].Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	r, err := c.Do("NODE", "VERIFY")
	if err != nil {
		return err
	}
	if n := strings.Count(r.(string), `"state":"differs"`); n > 0 {
		return fmt.Errorf("%d replicas and partitions differ: %s", n, r)
	}
	say("replicas are the same: %d partitions", strings.Count(r.(string), `"leader"`))
	return nil
}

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

func startOpenLoop(t trio, rate float64) *openLoop {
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
