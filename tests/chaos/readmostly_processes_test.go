package chaos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// underReads runs faults, in read-mostly mode if the plan uses it, and returns the violations.
func (p plan) underReads(t *testing.T, c *testcluster.Cluster, notes *notes, faults func()) []string {
	if !p.readMostly {
		faults()
		return nil
	}
	rnd := rand.New(rand.NewPCG(p.seed, 8))
	stopDrifting := repeat(2*time.Second, func() (err error) {
		for node := range p.nodes {
			err = errors.Join(err, setClockRate(c.Node(node), clockRate(rnd)))
		}
		return err
	})
	var mu sync.Mutex
	var workers []*worker // guarded by mu
	defer func() {
		for _, w := range workers {
			w.drop()
		}
	}()
	// newClient keeps one connection to each node.
	newClient := func(id int) func(node int) *worker {
		byNode := make([]*worker, p.nodes)
		for node := range byNode {
			byNode[node] = newWorker(201+2*id, p.seed, c, notes, nil) // odd IDs use the client port
		}
		mu.Lock()
		defer mu.Unlock()
		workers = append(workers, byNode...)
		return func(node int) *worker {
			if w := byNode[node]; w.conn != nil || w.visit(node) {
				return w
			}
			return nil
		}
	}
	pipelines := newClient(100)
	r := &readMostly{seed: p.seed, nodes: p.nodes, pause: 15 * time.Millisecond,
		leaseReads: func() int64 { return leaseReadsOf(c) },
		pipeline: func(node int, commands [][]string) {
			if w := pipelines(node); w != nil {
				w.pipeline(commands)
			}
		},
		newClient: func(id int) func(int) stage {
			connect := newClient(id)
			return func(node int) stage {
				if w := connect(node); w != nil {
					return w
				}
				return nil
			}
		}}
	var stale []string
	violations := r.during(func() { stale = whileTracking(c, p.nodes, faults) })
	t.Log(r)
	if err := stopDrifting(); err != nil {
		violations = append(violations, err.Error())
	}
	return slices.Concat(violations, stale)
}

// setClockRate sets how fast a node's clock of leases runs. See testdata/wallclock.go.
func setClockRate(n *testcluster.Node, rate float64) error {
	f, err := os.OpenFile(clockFile(n), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, math.Float64bits(rate)), 8)
	return errors.Join(err, f.Close())
}

func leaseReadsOf(c *testcluster.Cluster) (sum int64) {
	for _, n := range c.Running() {
		client, err := dial(n.Addr())
		if err != nil {
			continue
		}
		r, _ := client.do("INFO", "cluster")
		client.close()
		var served int64
		_, rest, _ := strings.Cut(string(r.Str), "cached_cluster_lease_reads_total:")
		if _, err := fmt.Sscan(rest, &served); err == nil {
			sum += served
		}
	}
	return sum
}
