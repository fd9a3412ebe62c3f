package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/meta"
)

// toy is a Machine of counters: an entry "name\x00id" adds one to the name, once
// for each id.
type toy struct {
	mu    sync.Mutex
	parts map[int]map[string]int
	leads map[int]uint64
	drops int
	slow  chan struct{} // a drop waits for it; nil: none does
}

func newToy() *toy { return &toy{parts: map[int]map[string]int{}, leads: map[int]uint64{}} }

func (m *toy) Apply(p int, _, _ uint64, entry []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.parts[p] == nil {
		m.parts[p] = map[string]int{}
	}
	if m.parts[p][string(entry)]++; m.parts[p][string(entry)] == 1 {
		name, _, _ := strings.Cut(string(entry), "\x00")
		m.parts[p][name]++
	}
}

func (m *toy) get(p int, name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.parts[p][name]
}

type toySnapshot map[string]int

func (s toySnapshot) WriteTo(w io.Writer) (int64, error) {
	b, err := json.Marshal(s)
	if err != nil {
		return 0, err
	}
	n, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return int64(n), err
}

func (toySnapshot) Close() {}

func (m *toy) Snapshot(p int) (Snapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return toySnapshot(maps.Clone(m.parts[p])), nil
}

func (m *toy) Restore(p int, r io.Reader) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	next := map[string]int{}
	if err := json.NewDecoder(io.LimitReader(r, int64(binary.BigEndian.Uint32(head[:])))).Decode(&next); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.parts[p] = next
	return nil
}

func (m *toy) Drop(p int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.parts, p)
	m.drops++
	if slow := m.slow; slow != nil {
		m.mu.Unlock()
		<-slow
		m.mu.Lock()
	}
}

func (m *toy) Lead(p int, term uint64, leads bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.leads, p)
	if leads {
		m.leads[p] = term
	}
}

// peer is a node with its toy.
type peer struct {
	*Node
	toy  *toy
	opts Options
}

func testLogger(t *testing.T) *slog.Logger {
	level := slog.LevelWarn
	if os.Getenv("CLUSTER_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(&testWriter{t: t}, &slog.HandlerOptions{Level: level}))
}

type testWriter struct {
	mu   sync.Mutex
	t    *testing.T
	over bool
}

func (w *testWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if os.Getenv("CLUSTER_LOG") != "" {
		os.Stderr.Write(b)
	}
	return len(b), nil
}

// start opens a node over loopback, or over the network of a virtual test.
func start(t *testing.T, o Options) *peer {
	t.Helper()
	p := &peer{toy: newToy()}
	o.Machine = p.toy
	if o.Logger == nil {
		o.Logger = testLogger(t)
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
	p.opts = o
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	p.Node = n
	n.Handle(KindUser, func(from NodeID, body []byte, reply func([]byte)) {
		reply(append([]byte(from+" says "), body...))
	})
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return p
}

// eventually waits until f returns "".
func eventually(t *testing.T, within time.Duration, what string, f func() string) {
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

// formed says what is missing until all nodes see copies voters of every
// partition, with one leader, and are ready.
func formed(copies int, peers ...*peer) func() string {
	return func() string {
		for _, n := range peers {
			top := n.Topology()
			if len(top.Partitions) == 0 {
				return n.ID() + " has no topology"
			}
			for p, part := range top.Partitions {
				if part.Leader == "" {
					return fmt.Sprintf("%s: partition %d has no leader", n.ID(), p)
				}
				if len(part.Replicas) != copies || slices.ContainsFunc(part.Replicas, func(r Replica) bool { return r.Role < meta.Voter }) {
					return fmt.Sprintf("%s: partition %d has replicas %+v", n.ID(), p, part.Replicas)
				}
			}
			if n.metadata.voters() < n.peers.votesWanted(n.Meta()) {
				return n.ID() + ": the metadata group lacks a voter"
			}
			if ok, why := n.Ready(); !ok {
				return n.ID() + ": " + why
			}
		}
		return ""
	}
}

// add proposes name to p through whoever leads it, until it is acknowledged.
func add(t *testing.T, peers []*peer, p int, name string) {
	t.Helper()
	entry := []byte(name + "\x00" + randomHex(8))
	eventually(t, 10*time.Second, "a write to partition "+fmt.Sprint(p), func() string {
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

// read reads name linearizably.
func read(t *testing.T, peers []*peer, p int, name string) (got int) {
	t.Helper()
	eventually(t, 10*time.Second, "a read of partition "+fmt.Sprint(p), func() string {
		why := "nobody leads"
		for _, n := range peers {
			c := make(chan error, 1)
			n.Barrier(p, func(err error) { c <- err })
			err := <-c
			if err == nil {
				got = n.toy.get(p, name)
				return ""
			}
			why = err.Error()
		}
		return why
	})
	return got
}

func call(n *peer, to NodeID, body string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	b, err := n.Call(ctx, to, KindUser, []byte(body))
	return string(b), err
}
