package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/config"
)

// virtualNodes is a standalone node or a cluster inside suite.Virtual. Clients and the bus use
// in-memory connections without latency. Files are real.
type virtualNodes struct {
	t       *testing.T
	dir     string
	args    []string
	network *sim.Sim // nil for a standalone node
	servers []*Server
	clients []*client               // one for each server
	ports   []*pipeListener         // the client port of each server
	adjust  func(i int, o *Options) // may be nil
}

// startVirtual starts a standalone node if count is 1, and otherwise a cluster. The caller must call close.
func startVirtual(t *testing.T, count int, args ...string) *virtualNodes {
	v := newVirtual(t, count, args...)
	v.start()
	return v
}

func newVirtual(t *testing.T, count int, args ...string) *virtualNodes {
	v := &virtualNodes{t: t, dir: t.TempDir(), args: args, servers: make([]*Server, count), clients: make([]*client, count)}
	v.ports = make([]*pipeListener, count)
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
	var ports []*pipeListener
	o := Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true, listen: func() net.Listener {
		ports = append(ports, &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{}), port: 6379 + len(ports)})
		return ports[len(ports)-1]
	}}
	args := append([]string{"--dir", v.dir, "--bind", "127.0.0.1", "--protected-mode", "no"}, v.args...)
	if v.network != nil {
		o.OpenBus, o.ClusterDir = v.network.Open, filepath.Join(v.dir, string(virtualID(i)))
		args = append(args, "--node-id", string(virtualID(i)), "--cluster-enabled", "yes", "--drain-timeout", "0")
		if !slices.Contains(args, "--partitions") {
			args = append(args, "--partitions", "16")
		}
		// A resync holds a stripe's lock while it waits for data, and virtual time cannot pass while a goroutine
		// waits for a lock. The sender must therefore never sleep.
		args = append(args, "--fill-rate", "0")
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
	if o.listen == nil { // adjust has chosen real sockets
		v.clients[i] = dial(v.t, srv)
		return
	}
	plain := slices.IndexFunc(ports, func(l *pipeListener) bool { return l.Addr().String() == srv.Addr() })
	v.ports[i] = ports[plain]
	v.clients[i] = newClient(v.t, ports[plain].dial())
}

// healthy reports whether every node is ready and every partition has all its voting replicas.
func (v *virtualNodes) healthy() bool {
	for _, srv := range v.servers {
		partitions := srv.Node().Topology().Partitions
		for _, p := range partitions {
			resyncing := slices.ContainsFunc(p.Replicas, func(r cluster.Replica) bool { return r.Role != meta.Voter })
			if p.Leader == "" || len(p.Replicas) != min(len(v.servers), 3) || resyncing {
				return false
			}
		}
		if ready, _ := srv.Node().Ready(); !ready || len(partitions) == 0 {
			return false
		}
	}
	return true
}

// replicasAgree reports whether all nodes have applied the same entries.
func (v *virtualNodes) replicasAgree() bool {
	for _, srv := range v.servers[1:] {
		for p := range clusterOf(srv).shards.Layout().Count() {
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

// close shuts down and lets the calls between nodes time out, because no goroutine may outlive suite.Virtual.
func (v *virtualNodes) close() {
	v.shutDown()
	time.Sleep(time.Minute)
}

// pipeListener is a net.Listener whose connections are net.Pipes.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	port   int
}

func (l *pipeListener) dial() net.Conn {
	near, far := net.Pipe()
	l.conns <- far
	return near
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	close(l.closed)
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port} }
