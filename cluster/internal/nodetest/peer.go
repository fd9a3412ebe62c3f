package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/internal/join"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/watch"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// Peer is a node with its toy and its components.
type Peer struct {
	*cluster.Node
	Toy  *Toy
	Opts cluster.Options

	Proc     *local.Process
	Metadata *metagroup.Replica
	Peers    *peers.Directory
	Watch    *watch.Watcher
	Replicas *replicas.Host
	Joiner   *join.Joiner
}

// component returns the field of a node that has type *T. It uses reflection, so that the node need not export
// its components for tests.
func component[T any](n *cluster.Node) *T {
	for _, field := range reflect.ValueOf(n).Elem().Fields() {
		if field.Type() == reflect.TypeFor[*T]() {
			return (*T)(field.UnsafePointer())
		}
	}
	panic("a node has no component of type " + reflect.TypeFor[T]().String())
}

// Logger returns a logger that prints only if CLUSTER_LOG is set.
func Logger(t *testing.T) *slog.Logger {
	level := slog.LevelWarn
	if os.Getenv("CLUSTER_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(&testWriter{t: t}, &slog.HandlerOptions{Level: level}))
}

type testWriter struct {
	mu sync.Mutex
	t  *testing.T
}

func (w *testWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if os.Getenv("CLUSTER_LOG") != "" {
		os.Stderr.Write(b)
	}
	return len(b), nil
}

// Start opens a node over loopback, or over the network of a virtual test.
func Start(t *testing.T, o cluster.Options) *Peer {
	t.Helper()
	return StartWrapped(t, o, func(toy *Toy) cluster.Machine { return toy })
}

// StartWrapped is Start with a Machine that adds to the node's Toy.
func StartWrapped(t *testing.T, o cluster.Options, wrap func(*Toy) cluster.Machine) *Peer {
	t.Helper()
	machine := NewToy()
	o.Machine = wrap(machine)
	if o.Logger == nil {
		o.Logger = Logger(t)
	}
	if o.Partitions == 0 {
		o.Partitions = 16
	}
	if o.Heartbeat == 0 {
		o.Heartbeat = 300 * time.Millisecond
	}
	if net, ok := networks.Load(t); ok && o.OpenBus == nil {
		o.OpenBus = net.(*sim.Sim).Open
	}
	n := Assemble(t, o)
	n.Toy = machine
	n.Handle(cluster.KindUser, func(from cluster.NodeID, body []byte, reply func([]byte)) {
		reply(append([]byte(from+" says "), body...))
	})
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// Assemble makes a node with exactly these options, and does not start it.
func Assemble(t *testing.T, o cluster.Options) *Peer {
	t.Helper()
	n, err := cluster.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return &Peer{
		Node: n, Opts: o, Proc: component[local.Process](n), Metadata: component[metagroup.Replica](n), Peers: component[peers.Directory](n),
		Watch: component[watch.Watcher](n), Replicas: component[replicas.Host](n), Joiner: component[join.Joiner](n),
	}
}

// Eventually waits until f returns "".
func Eventually(t *testing.T, within time.Duration, what string, f func() string) {
	t.Helper()
	within = max(within, time.Minute) // a busy machine takes its time
	deadline := time.Now().Add(within)
	why := ""
	for time.Now().Before(deadline) {
		if why = f(); why == "" {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("%s: not within %s: %s", what, within, why)
}

// Formed says what is missing until all nodes see copies voters of every
// partition, with one leader, and are ready.
func Formed(copies int, peers ...*Peer) func() string {
	return func() string {
		for _, n := range peers {
			top := n.Topology()
			if len(top.Partitions) == 0 {
				return n.ID() + " has no topology"
			}
			for p, part := range top.All() {
				copies := copies
				if top.Layout().KindOf(p) == layout.Cache {
					copies = min(copies, 2)
				}
				if part.Leader == "" {
					return fmt.Sprintf("%s: partition %d has no leader", n.ID(), p)
				}
				if len(part.Replicas) != copies || slices.ContainsFunc(part.Replicas, func(r cluster.Replica) bool { return r.Role < meta.Voter }) {
					return fmt.Sprintf("%s: partition %d has replicas %+v", n.ID(), p, part.Replicas)
				}
			}
			if n.Metadata.Voters() < n.Peers.VotesWanted(n.Meta()) {
				return n.ID() + ": the metadata group lacks a voter"
			}
			if ok, why := n.Ready(); !ok {
				return n.ID() + ": " + why
			}
		}
		return ""
	}
}

// Add proposes name to p through whoever leads it, until it is acknowledged.
func Add(t *testing.T, peers []*Peer, p int, name string) {
	t.Helper()
	entry := []byte(name + "\x00" + local.RandomHex(8))
	Eventually(t, 10*time.Second, "a write to partition "+fmt.Sprint(p), func() string {
		why := "nobody leads"
		for _, n := range peers {
			if !n.Readable(p) {
				continue
			}
			c := make(chan error, 1)
			n.Propose(p, bytes.Clone(entry), func(err error) { c <- err })
			err := <-c
			if err == nil {
				return ""
			}
			why = err.Error()
		}
		return why
	})
}

// Read reads name linearizably.
func Read(t *testing.T, peers []*Peer, p int, name string) (got int) {
	t.Helper()
	Eventually(t, 10*time.Second, "a read of partition "+fmt.Sprint(p), func() string {
		why := "nobody leads"
		for _, n := range peers {
			c := make(chan error, 1)
			n.Barrier(p, func(err error) { c <- err })
			err := <-c
			if err == nil {
				got = n.Toy.Get(p, name)
				return ""
			}
			why = err.Error()
		}
		return why
	})
	return got
}

// Call sends a request to the handler that Start registers, and returns the reply.
func Call(n *Peer, to cluster.NodeID, body string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	b, err := n.Call(ctx, to, cluster.KindUser, []byte(body))
	return string(b), err
}

// networks has the network in memory of each test that runs in virtual time: start opens
// its nodes there.
var networks sync.Map // *testing.T: *sim.Sim

// Virtual runs a test in virtual time and beside others: what its nodes wait for takes no
// time. Nobody may wait for a mutex that is held until a time has passed: it does not pass then.
func Virtual(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	Simulate(t, 1, test)
}

// Simulate is Virtual with a seed for the network. It does not make the test parallel.
func Simulate(t *testing.T, seed uint64, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: seed, MinDelay: 50 * time.Microsecond, MaxDelay: 200 * time.Microsecond})
		networks.Store(t, net)
		t.Cleanup(func() {
			networks.Delete(t)
			net.Close()
			time.Sleep(time.Minute) // memberlist's probes end by themselves
		})
		test(t)
	})
}

// Network returns the network of a virtual test.
func Network(t *testing.T) *sim.Sim {
	t.Helper()
	net, _ := networks.Load(t)
	return net.(*sim.Sim)
}
