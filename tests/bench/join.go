package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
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

// joinRun is what was seen of one join.
type joinRun struct {
	moved
	before, meanwhile latencies
	lost              int
}

// join measures how long it takes until a new node has its share, and what clients
// notice of it, beside a third replica that joins a Redis primary.
func (b *bench) join() error {
	keys := 1 << 30 / joinValue
	if b.quick {
		keys /= 4
	}
	rate, err := b.joinRate()
	if err != nil {
		return err
	}
	sides := []func() (joinRun, error){
		func() (joinRun, error) { return b.joinCluster(keys, rate) },
		func() (joinRun, error) { return b.joinCluster(keys, rate, "--fill-rate", "0") },
		func() (joinRun, error) { return b.joinRedis(keys, rate) },
	}
	runs := make([][]joinRun, len(sides))
	for pair := range b.pairs {
		for turn := range sides {
			i := (pair + turn) % len(sides)
			run, err := sides[i]()
			if err != nil {
				return err
			}
			runs[i] = append(runs[i], run)
		}
	}
	b.reportJoins("", runs[0], runs[2], rate)
	b.reportJoins("with `fill-rate 0`: ", runs[1], runs[2], rate)
	return nil
}

// joinRate is how many calls a second the clients make: a share of what three nodes can do.
func (b *bench) joinRate() (float64, error) {
	t, err := b.threeNodes(0)
	if err != nil {
		return 0, err
	}
	defer t.close()
	leads, err := leaders(t)
	if err != nil {
		return 0, err
	}
	most, err := halfAndHalf(leads).outcome()
	return most.rps * joinShare, err
}

// joinCluster has a fourth node join three that hold so many keys, with further settings of all.
func (b *bench) joinCluster(keys int, rate float64, settings ...string) (run joinRun, err error) {
	t, err := b.threeNodes(0, settings...)
	if err != nil {
		return run, err
	}
	defer t.close()
	if err := fill(t, keys); err != nil {
		return run, err
	}
	if run, err = underLoad(t, rate, func() (moved, error) { return fourth(t.cluster) }); err != nil {
		return run, err
	}
	return run, t.cluster.VerifyReplicas(testcluster.Timeout)
}

// underLoad has clients call the nodes of t before and during a join.
func underLoad(t target, rate float64, join func() (moved, error)) (run joinRun, err error) {
	open := startOpenLoop(t, rate)
	time.Sleep(joinBefore)
	run.before = open.cut()
	run.moved, err = join()
	run.meanwhile = open.cut()
	lost, stopErr := open.stop()
	run.lost = lost
	return run, errors.Join(err, stopErr)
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

func joinKey(i int) string { return fmt.Sprintf("data:%09d", i) }

// fill writes the data that will be moved, by some connections to all nodes.
func fill(t target, keys int) error {
	const loaders, depth = 6, 64
	value := strings.Repeat("v", joinValue)
	errs := make(chan error, loaders)
	for l := range loaders {
		go func() {
			c, err := peer.Dial(t.nodes[l%len(t.nodes)].Addr)
			if err != nil {
				errs <- err
				return
			}
			defer c.Close()
			for i := l; i < keys && err == nil; {
				n := 0
				for ; n < depth && i < keys; i += loaders {
					c.Queue("SET", joinKey(i), value)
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
}

// fourth starts one more node and waits until it has its share.
func fourth(c *testcluster.Cluster) (m moved, err error) {
	start := time.Now()
	added, err := c.Add()
	if err != nil {
		return m, err
	}
	var st *cluster.Status
	for ; time.Since(start) < joinLimit; time.Sleep(50 * time.Millisecond) {
		if st, err = c.Node(0).Status(); err != nil {
			return m, err
		}
		if m.begun == 0 && len(st.Moves) > 0 {
			m.begun = time.Since(start)
		}
		i := slices.IndexFunc(st.Nodes, func(n cluster.NodeStatus) bool { return n.ID == added.ID })
		if i < 0 || st.Nodes[i].Replicas == 0 {
			continue
		}
		if n := st.Nodes[i]; n.Replicas == n.Wanted && n.Filling == 0 && len(st.Moves) == 0 && st.Healthy == st.Count {
			m.done, m.dataset = time.Since(start), n.Dataset
			return m, nil
		}
	}
	return m, fmt.Errorf("after %s the new node has not its share: %+v", joinLimit, st.Moves)
}

// reportJoins adds the rows of one kind of our joins, with a label before each.
func (b *bench) reportJoins(label string, ours, theirs []joinRun, rate float64) {
	add := func(what, unit string, of func(*joinRun) float64, target func(v, bound, accept float64) (string, string), bound float64) {
		var got [2][]float64
		for i := range ours {
			got[0], got[1] = append(got[0], of(&ours[i])), append(got[1], of(&theirs[i]))
		}
		r := pairedRow("join", label+what, unit, got)
		if target != nil {
			r.Target, r.Met = target(r.Ours, bound, 0)
		}
		b.report.add(r)
	}
	add("time to first transfer", "s", func(r *joinRun) float64 { return r.begun.Seconds() }, limit, 5)
	add(fmt.Sprintf("time to finish, %d MB (Redis: %d)", ours[0].dataset/1e6, theirs[0].dataset/1e6), "s",
		func(r *joinRun) float64 { return r.done.Seconds() }, nil, 0)
	add("transfer rate", "MB/s",
		func(r *joinRun) float64 { return float64(r.dataset) / 1e6 / (r.done - r.begun).Seconds() }, floor, 300)
	add(fmt.Sprintf("client p99 before the join, at %.0f requests per second", rate), "ms", func(r *joinRun) float64 { return r.before.quantile(99) }, nil, 0)
	add("client p99 during the join", "ms", func(r *joinRun) float64 { return r.meanwhile.quantile(99) }, nil, 0)
	add("client p99 during the join, relative to before", "x", func(r *joinRun) float64 { return r.meanwhile.quantile(99) / r.before.quantile(99) }, limit, 1.5)

	calls, refused, lost, example := 0, 0, 0, ""
	for _, r := range ours {
		calls += len(r.before.ms) + len(r.meanwhile.ms)
		refused += r.before.errors + r.meanwhile.errors
		lost += r.lost
		example = cmp.Or(example, r.before.odd, r.meanwhile.odd)
	}
	for _, r := range []row{
		{What: fmt.Sprintf("error replies, out of %d in all runs", calls), Unit: "calls", Ours: float64(refused), Note: example},
		{What: "writes lost in all runs", Unit: "keys", Ours: float64(lost)},
	} {
		r.Chapter, r.What = "join", label+r.What
		r.Target, r.Met = limit(r.Ours, 0, 0)
		b.report.add(r)
	}
}
