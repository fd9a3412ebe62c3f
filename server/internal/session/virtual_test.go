package session_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/virtual"
	"github.com/cachedserver/cached/server/config"
)

// virtualNodes is a standalone node or a cluster inside synctest.Test. Clients and the bus use
// in-memory connections without latency. Files are real.
type virtualNodes struct {
	t         *testing.T
	dir       string
	args      []string
	network   *sim.Sim // nil for a standalone node
	servers   []*Server
	clients   []*client               // one for each server
	ports     []*virtual.Listener     // the client port of each server
	listeners map[int]*virtual.Ports  // all ports of each server
	adjust    func(i int, o *Options) // may be nil
}

// startVirtual starts a standalone node if count is 1, and otherwise a cluster. The caller must call close.
func startVirtual(t *testing.T, count int, args ...string) *virtualNodes {
	v := newVirtual(t, count, args...)
	v.start()
	return v
}

func newVirtual(t *testing.T, count int, args ...string) *virtualNodes {
	v := &virtualNodes{t: t, dir: t.TempDir(), args: args, servers: make([]*Server, count), clients: make([]*client, count)}
	v.ports = make([]*virtual.Listener, count)
	v.listeners = map[int]*virtual.Ports{}
	if count > 1 {
		v.network = sim.New(sim.Options{})
	}
	return v
}

func virtualID(i int) cluster.NodeID { return cluster.NodeID(fmt.Sprint("n", i)) }

func (v *virtualNodes) start() {
	v.t.Helper()
	for i := range v.servers {
		v.startNode(i)
	}
	for _, srv := range v.servers {
		if err := srv.Recover(); err != nil {
			v.t.Fatal(err)
		}
	}
	for end := time.Now().Add(5 * time.Minute); v.network != nil && !v.healthy(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			v.t.Fatalf("the cluster is not healthy: %+v", v.servers[0].Node().Topology().Partitions)
		}
	}
}

func (v *virtualNodes) startNode(i int) {
	v.t.Helper()
	v.listeners[i] = new(virtual.Ports)
	o := Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true, Listen: v.listeners[i].Listen}
	args := slices.Concat([]string{"--dir", v.dir}, virtual.Flags(), v.args)
	if v.network != nil {
		o.OpenBus, o.ClusterDir = v.network.Open, filepath.Join(v.dir, string(virtualID(i)))
		args = slices.Concat(args, virtual.ClusterFlags(virtualID(i)), []string{"--cluster-enabled", "yes"})
		if !slices.Contains(args, "--partitions") {
			args = append(args, "--partitions", "16")
		}
		if i > 0 {
			args = append(args, "--join", v.network.Addr(virtualID(0)))
		}
	}
	if v.adjust != nil {
		v.adjust(i, &o)
	}
	cfg := config.New()
	if err := cfg.Load(args, nil, nil); err != nil {
		v.t.Fatal(err)
	}
	srv, err := New(cfg, o)
	if err != nil {
		v.t.Fatal(err)
	}
	v.servers[i] = srv
	if err := srv.Listen(); err != nil {
		v.t.Fatal(err)
	}
	if err := srv.OpenCluster(); err != nil {
		v.t.Fatal(err)
	}
	if o.Listen == nil { // adjust has chosen real sockets
		v.clients[i] = dial(v.t, srv)
		return
	}
	v.ports[i] = v.listeners[i].Find(srv.Addr())
	v.clients[i] = newClient(v.t, v.ports[i].Dial())
}

// healthy reports whether every node is ready and every partition has all its voting replicas.
func (v *virtualNodes) healthy() bool {
	for _, srv := range v.servers {
		if !virtual.Healthy(srv.Node(), min(len(v.servers), 3)) {
			return false
		}
	}
	return true
}

// replicasAgree reports whether all nodes have applied the same entries.
func (v *virtualNodes) replicasAgree() bool {
	for _, srv := range v.servers[1:] {
		for p := range srv.Cluster.Shards.Layout().Durable().Count() {
			if srv.Node().Applied(p) != v.servers[0].Node().Applied(p) {
				return false
			}
		}
	}
	return true
}

// restart stops all nodes cleanly, and then starts them on their files.
func (v *virtualNodes) restart() {
	v.t.Helper()
	v.stop()
	v.start()
}

func (v *virtualNodes) stop() {
	var stopping sync.WaitGroup
	for _, srv := range v.servers {
		stopping.Go(func() {
			if err := srv.Close(context.Background()); err != nil {
				v.t.Error(err)
			}
		})
	}
	stopping.Wait()
}

// shutDown stops the nodes and their network. A test in real time calls it instead of close.
func (v *virtualNodes) shutDown() {
	v.stop()
	if v.network != nil {
		v.network.Close()
	}
}

// close shuts down and lets the calls between nodes time out, because no goroutine may outlive synctest.Test.
func (v *virtualNodes) close() {
	v.shutDown()
	virtual.AwaitTimeouts()
}
