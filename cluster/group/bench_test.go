package group_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/boottime"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/test/suite"
)

// counting is a machine that only counts.
type counting struct{ n atomic.Int64 }

func (c *counting) Apply(uint64, uint64, []byte)      { c.n.Add(1) }
func (c *counting) Snapshot() (group.Snapshot, error) { return zeros(1 << 10), nil }
func (c *counting) Restore(r io.Reader) error         { _, err := io.Copy(io.Discard, r); return err }

// zeros is a snapshot of so many bytes.
type zeros int

func (z zeros) WriteTo(w io.Writer) (int64, error) {
	piece := make([]byte, 64<<10)
	for left := int(z); left > 0; left -= len(piece) {
		if _, err := w.Write(piece[:min(left, len(piece))]); err != nil {
			return 0, err
		}
	}
	return int64(z), nil
}
func (z zeros) Close() {}

// trio is three nodes on real sockets in this process.
type trio struct {
	buses  []*bus.Bus
	groups [][]*group.Group // by group, then node
}

func newTrio(t testing.TB, groups int, machine func() group.Machine, change ...func(node, g int, o *group.Options)) *trio {
	t.Helper()
	r := &trio{}
	nodes := []string{"a", "b", "c"}
	for _, n := range nodes {
		b, err := bus.Open(bus.Options{Self: n, Incarnation: 1, Listen: "127.0.0.1:0", ClusterName: "bench", ClusterID: "bench"})
		if err != nil {
			t.Fatal(err)
		}
		r.buses = append(r.buses, b)
	}
	for _, b := range r.buses {
		b.SetResolver(func(n bus.NodeID) string { return r.buses[n[0]-'a'].Addr() })
	}
	budgets := []*group.Budget{group.NewBudget(64 << 20), group.NewBudget(64 << 20), group.NewBudget(64 << 20)}
	for g := range groups {
		var replicas []*group.Group
		for i, n := range nodes {
			o := group.Options{ID: uint64(g), Local: id(n, 1), Epoch: 1, Machine: machine(), Founders: ids(nodes...), Budget: budgets[i],
				Transport: r.buses[i].Transport(uint64(g), bus.ServerID(n, "1", 1), 1)}
			for _, c := range change {
				c(i, g, &o)
			}
			one, err := group.Open(o)
			if err != nil {
				t.Fatal(err)
			}
			replicas = append(replicas, one)
		}
		r.groups = append(r.groups, replicas)
	}
	t.Cleanup(r.close)
	return r
}

func (r *trio) close() {
	var wg sync.WaitGroup
	for _, replicas := range r.groups {
		for _, g := range replicas {
			wg.Go(func() { _ = g.Close() })
		}
	}
	wg.Wait()
	for _, b := range r.buses {
		_ = b.Close()
	}
}

func (r *trio) leader(t testing.TB, g int) *group.Group {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		for _, one := range r.groups[g] {
			if one.Readable() {
				return one
			}
		}
	}
	t.Fatal("nobody leads")
	return nil
}

// BenchmarkPropose has so many proposers, each with one entry of 100 bytes at a
// time; cpu-us/op is summed over the three nodes, which share the process.
func BenchmarkPropose(b *testing.B) {
	for _, proposers := range []int{1, 8, 48} {
		b.Run(fmt.Sprint(proposers), func(b *testing.B) { benchPropose(b, proposers, 1) })
	}
}

// BenchmarkProposeGrouped is how the server uses a group: what has gathered
// while an entry was on its way is the next entry. An op is one of 100 bytes.
func BenchmarkProposeGrouped(b *testing.B) {
	for _, together := range []int{50, 500} {
		b.Run(fmt.Sprint(together), func(b *testing.B) { benchPropose(b, 1, together) })
	}
}

func benchPropose(b *testing.B, proposers, together int) {
	r := newTrio(b, 1, func() group.Machine { return &counting{} })
	r.leader(b, 0)
	proposeOn(b, r, proposers, together)
}

func proposeOn(b *testing.B, r *trio, proposers, together int) {
	lead := r.leader(b, 0)
	var left atomic.Int64
	left.Store(int64(b.N))
	cpu := suite.ProcessorTime()
	b.ResetTimer()
	var wg sync.WaitGroup
	for range proposers {
		wg.Go(func() {
			done := make(chan error, 1)
			for left.Add(int64(-together)) > int64(-together) {
				if err := lead.Propose(make([]byte, 100*together), func(err error) { done <- err }); err != nil {
					b.Error(err)
					return
				}
				if err := <-done; err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.StopTimer()
	b.ReportMetric(float64(suite.ProcessorTime()-cpu)/float64(b.N)/1e3, "cpu-us/op")
}

// BenchmarkProposeDurable is BenchmarkPropose with each node's log on disk and synced.
func BenchmarkProposeDurable(b *testing.B) {
	for _, together := range []int{1, 50} {
		b.Run(fmt.Sprint(together), func(b *testing.B) {
			var logs []*wal.WAL
			for range 3 {
				w, err := wal.Open(wal.Options{Dir: b.TempDir()})
				if err != nil {
					b.Fatal(err)
				}
				logs = append(logs, w)
			}
			r := newTrio(b, 1, func() group.Machine { return &counting{} }, func(node, g int, o *group.Options) {
				k := wal.Key{Group: uint64(g)}
				o.Disk = &group.Disk{Log: logs[node].Store(k), Stable: logs[node].Store(k), Snapshots: logs[node].Snapshots(k)}
			})
			r.leader(b, 0)
			proposeOn(b, r, 1, together)
			r.close()
			for _, w := range logs {
				_ = w.Close()
			}
		})
	}
}

// BenchmarkInstall fills an empty replica with a snapshot of 128 MiB.
func BenchmarkInstall(b *testing.B) {
	const size = 128 << 20
	r := newTrio(b, 1, func() group.Machine { return large{} })
	lead := r.leader(b, 0)
	for range 40 { // until the log's beginning is gone
		done := make(chan error, 1)
		if err := lead.Propose(make([]byte, 1<<20), func(err error) { done <- err }); err != nil || <-done != nil {
			b.Fatal(err)
		}
	}
	b.SetBytes(size)
	for life := range b.N {
		b.StopTimer()
		d, err := bus.Open(bus.Options{Self: "d", Incarnation: uint64(life + 1), Listen: "127.0.0.1:0", ClusterName: "bench", ClusterID: "bench"})
		if err != nil {
			b.Fatal(err)
		}
		r.buses = append(r.buses[:3], d)
		for _, o := range r.buses {
			o.Forget("d")
		}
		d.SetResolver(func(n bus.NodeID) string { return r.buses[n[0]-'a'].Addr() })
		local := id("d", life+1)
		learner, err := group.Open(group.Options{ID: 0, Local: local, Epoch: 1, Machine: large{}, Transport: d.Transport(0, raft.ServerID(local), 1)})
		if err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		if _, err := lead.AddLearner(context.Background(), local, 0); err != nil {
			b.Fatal(err)
		}
		for learner.Applied() == 0 {
			time.Sleep(time.Millisecond)
		}
		b.StopTimer()
		if _, err := lead.Remove(context.Background(), local, 0); err != nil {
			b.Fatal(err)
		}
		_, _ = learner.Close(), d.Close()
	}
}

// large is a machine of 128 MiB.
type large struct{}

func (large) Apply(uint64, uint64, []byte)      {}
func (large) Snapshot() (group.Snapshot, error) { return zeros(128 << 20), nil }
func (large) Restore(r io.Reader) error         { _, err := io.Copy(io.Discard, r); return err }

// TestFailoverTime prints how long nobody leads after a leader's end, in real
// time: GROUP_FAILOVERS=10 go test -run FailoverTime -v.
func TestFailoverTime(t *testing.T) {
	n, _ := strconv.Atoi(os.Getenv("GROUP_FAILOVERS"))
	if n == 0 {
		t.Skip("takes two seconds a time; set GROUP_FAILOVERS to how often")
	}
	var gaps []time.Duration
	for range n {
		r := newTrio(t, 1, func() group.Machine { return &counting{} })
		lead := r.leader(t, 0)
		time.Sleep(time.Second)
		for i, g := range r.groups[0] {
			if g == lead {
				r.groups[0] = append(r.groups[0][:i:i], r.groups[0][i+1:]...)
				_ = r.buses[i].Close()
				break
			}
		}
		begun := time.Now()
		done := make(chan error, 1)
		for err := error(group.ErrNotLeader); err != nil; {
			next := r.leader(t, 0)
			if err = next.Propose([]byte("x"), func(err error) { done <- err }); err == nil {
				err = <-done
			}
		}
		gaps = append(gaps, time.Since(begun))
		_ = lead.Close()
		r.close()
	}
	slices.Sort(gaps)
	t.Logf("median %s, worst %s of %d", gaps[n/2], gaps[n-1], n)
}

func BenchmarkBarrier(b *testing.B) {
	for _, readers := range []int{1, 64} {
		b.Run(fmt.Sprint(readers), func(b *testing.B) {
			r := newTrio(b, 1, func() group.Machine { return &counting{} })
			lead := r.leader(b, 0)
			var left atomic.Int64
			left.Store(int64(b.N))
			b.ResetTimer()
			var wg sync.WaitGroup
			for range readers {
				wg.Go(func() {
					done := make(chan error, 1)
					for left.Add(-1) >= 0 {
						lead.Barrier(func(err error) { done <- err })
						if err := <-done; err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
		})
	}
}

func BenchmarkLeaseHolds(b *testing.B) {
	r := newTrio(b, 1, func() group.Machine { return &counting{} })
	lead := r.leader(b, 0)
	b.Run("with a clock each", func(b *testing.B) {
		for b.Loop() {
			lead.LeaseHolds()
		}
	})
	b.Run("with one clock", func(b *testing.B) {
		term, now := lead.Leads(), boottime.Now()
		for b.Loop() {
			lead.LeaseHoldsIn(term, now)
		}
	})
}

// TestIdleCost prints what idle groups cost: GROUP_IDLE=64 go test -run IdleCost -v.
func TestIdleCost(t *testing.T) {
	n, _ := strconv.Atoi(os.Getenv("GROUP_IDLE"))
	if n == 0 {
		t.Skip("measures for ten seconds; set GROUP_IDLE to the number of groups")
	}
	r := newTrio(t, n, func() group.Machine { return &counting{} })
	led := map[int]int{}
	for g := range n {
		lead := r.leader(t, g)
		for i, one := range r.groups[g] {
			if one == lead {
				led[i]++
			}
		}
	}
	time.Sleep(2 * time.Second)
	const length = 10 * time.Second
	before := suite.ProcessorTime()
	terms := uint64(0)
	for g := range n {
		terms += r.groups[g][0].Term()
	}
	time.Sleep(length)
	cpu := suite.ProcessorTime() - before
	after := uint64(0)
	for g := range n {
		after += r.groups[g][0].Term()
	}
	t.Logf("%d groups on three nodes (led: %v): %.2f %% of a core a node; %d elections meanwhile", n, led, 100*cpu.Seconds()/length.Seconds()/3, after-terms)
}
