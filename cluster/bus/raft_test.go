package bus_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
)

// counter is a state machine that sums entries; its snapshot is filler and the
// sum, streamed by way of the handle.
type counter struct {
	mu     sync.Mutex
	sum    uint64
	count  int
	filler int
	trans  *bus.Transport
}

func (c *counter) Apply(l *raft.Log) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum += binary.LittleEndian.Uint64(l.Data)
	c.count++
	return nil
}

func (c *counter) read() (uint64, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sum, c.count
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := make([]byte, c.filler+16)
	binary.LittleEndian.PutUint64(b[c.filler:], c.sum)
	binary.LittleEndian.PutUint64(b[c.filler+8:], uint64(c.count))
	return &image{b}, nil
}

func (c *counter) Restore(r io.ReadCloser) error {
	handle, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	from, err := c.trans.Stream(handle)
	if err != nil {
		return err
	}
	b, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	if len(b) != c.filler+16 {
		return fmt.Errorf("%d bytes", len(b))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum, c.count = binary.LittleEndian.Uint64(b[c.filler:]), int(binary.LittleEndian.Uint64(b[c.filler+8:]))
	return nil
}

type image struct{ b []byte }

func (i *image) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(i.b); err != nil {
		return err
	}
	return sink.Close()
}

func (i *image) Release() {}

// member is one replica and all that belongs to it.
type member struct {
	id    raft.ServerID
	bus   *bus.Bus
	trans *bus.Transport
	raft  *raft.Raft
	fsm   *counter
}

func nodeName(i int) bus.NodeID { return fmt.Sprintf("n%d", i) }

func (m *member) start(t testing.TB, servers []raft.Server, filler int) {
	t.Helper()
	m.trans = m.bus.Transport(7, m.id, 3)
	m.fsm = &counter{filler: filler, trans: m.trans}
	conf := raft.DefaultConfig()
	conf.LocalID = m.id
	// Calm enough for a busy machine: nothing here is about elections.
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 1200*time.Millisecond, 1200*time.Millisecond, time.Second
	conf.CommitTimeout = 100 * time.Millisecond
	conf.SnapshotThreshold, conf.TrailingLogs = 1<<40, 2
	conf.Logger = hclog.NewNullLogger()
	if testing.Verbose() {
		conf.Logger = hclog.New(&hclog.LoggerOptions{Name: string(m.id), Level: hclog.Warn})
	}
	store := raft.NewInmemStore()
	snaps := raft.NewInmemSnapshotStore()
	var err error
	if len(servers) > 0 {
		if err := raft.BootstrapCluster(conf, store, store, snaps, m.trans, raft.Configuration{Servers: servers}); err != nil {
			t.Fatal(err)
		}
	}
	if m.raft, err = raft.NewRaft(conf, m.fsm, store, store, snaps, m.trans); err != nil {
		t.Fatal(err)
	}
}

func (m *member) stop() {
	m.trans.Close()
	if m.raft != nil {
		m.raft.Shutdown().Error()
	}
	m.bus.Close()
}

// group opens n replicas on n nodes.
func group(t testing.TB, n int, open func(bus.Options) (*bus.Bus, error), addr func(bus.NodeID) string, filler int) []*member {
	t.Helper()
	var members []*member
	var servers []raft.Server
	for i := range n {
		m := &member{id: bus.ServerID(nodeName(i), "1", 1)}
		var err error
		if m.bus, err = open(bus.Options{Self: nodeName(i), Incarnation: 1, ClusterName: "test", ClusterID: "id", Listen: "127.0.0.1:0",
			MaxAppend: 100}); err != nil { // a dozen entries: most requests are cut or split
			t.Fatal(err)
		}
		if addr == nil {
			m.bus.SetResolver(func(id bus.NodeID) string {
				for _, o := range members {
					if o.bus.Self() == id {
						return o.bus.Addr()
					}
				}
				return ""
			})
		} else {
			m.bus.SetResolver(addr)
		}
		members = append(members, m)
		servers = append(servers, raft.Server{ID: m.id, Address: raft.ServerAddress(m.id)})
	}
	for _, m := range members {
		m.start(t, servers, filler)
	}
	return members
}

func leaderOf(t testing.TB, members []*member) *member {
	t.Helper()
	for range 600 {
		for _, m := range members {
			if m.raft.State() == raft.Leader && m.raft.VerifyLeader().Error() == nil {
				return m
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Fatal("no leader")
	return nil
}

func number(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func settled(t testing.TB, members []*member, sum uint64) {
	t.Helper()
	for range 600 {
		done := 0
		for _, m := range members {
			if got, _ := m.fsm.read(); got == sum {
				done++
			}
		}
		if done == len(members) {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	for _, m := range members {
		got, n := m.fsm.read()
		t.Errorf("%s: sum %d of %d entries, want %d", m.id, got, n, sum)
	}
	t.FailNow()
}

func realOpen(o bus.Options) (*bus.Bus, error) { return bus.Open(o) }

// TestAGroupReplicatesOverSockets sends entries, 10 MB among them, which must not keep
// heartbeats back. On a busy machine a leader may lose its term all the same: of several
// groups one has to keep it.
func TestAGroupReplicatesOverSockets(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	for range 10 {
		err := replicates(t)
		if err == nil {
			return
		}
		t.Log(err)
	}
	t.Error("large entries cost each leader its term")
}

func replicates(t *testing.T) error {
	members := group(t, 3, realOpen, nil, 0)
	defer func() {
		for _, m := range members {
			m.stop()
		}
	}()
	leader := leaderOf(t, members)
	term, want := leader.raft.CurrentTerm(), uint64(0)
	var last raft.ApplyFuture
	for i := range uint64(500) {
		want += i
		last = leader.raft.Apply(number(i), 0)
	}
	if err := last.Error(); err != nil {
		return err
	}
	settled(t, members, want)
	big := append(number(1), make([]byte, 10<<20)...)
	for range 3 {
		last = leader.raft.Apply(big, 0)
	}
	if err := last.Error(); err != nil {
		return err
	}
	settled(t, members, want+3)
	if now := leader.raft.CurrentTerm(); now != term {
		return fmt.Errorf("term %d became %d", term, now)
	}
	return leader.raft.LeadershipTransfer().Error()
}

func TestASnapshotStreamsPastRaft(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	members := group(t, 1, realOpen, nil, 30<<20)
	leader := members[0]
	leaderOf(t, members)
	for i := range uint64(100) {
		leader.raft.Apply(number(i), 0)
	}
	if err := leader.raft.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}
	if err := leader.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	b, err := bus.Open(bus.Options{Self: "new", Incarnation: 1, ClusterName: "test", ClusterID: "id", Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	fresh := &member{id: bus.ServerID("new", "1", 1), bus: b}
	resolve := func(id bus.NodeID) string {
		if id == "new" {
			return b.Addr()
		}
		return leader.bus.Addr()
	}
	b.SetResolver(resolve)
	leader.bus.SetResolver(resolve)
	fresh.start(t, nil, 30<<20)
	if err := leader.raft.AddNonvoter(fresh.id, raft.ServerAddress(fresh.id), 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	settled(t, []*member{leader, fresh}, 4950)
	if s := b.Stats(); s.StreamBytesIn < 30<<20 {
		t.Errorf("only %d bytes streamed", s.StreamBytesIn)
	}
	fresh.stop()
	leader.stop()
}

// pick returns the members but one.
func others(members []*member, but *member) (rest []*member) {
	for _, m := range members {
		if m != but {
			rest = append(rest, m)
		}
	}
	return rest
}

func TestAGroupSurvivesABadNetworkInVirtualTime(t *testing.T) {
	suite.Extended(t)
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { badNetwork(t, seed) })
		})
	}
}

func badNetwork(t *testing.T, seed uint64) {
	bad := sim.Options{Seed: seed, MinDelay: time.Millisecond, MaxDelay: 8 * time.Millisecond, Loss: 0.02, Duplicate: 0.05, Reorder: 0.1}
	net := sim.New(bad)
	members := group(t, 3, net.Open, net.Addr, 0)
	want := uint64(0)
	write := func(m *member, n int) {
		for range n {
			if m.raft.Apply(number(1), 0).Error() == nil {
				want++
			} else {
				t.Log("an entry was not acknowledged")
			}
		}
	}
	leader := leaderOf(t, members)
	write(leader, 100)
	rest := others(members, leader)
	net.Partition([]bus.NodeID{leader.bus.Self()}, []bus.NodeID{rest[0].bus.Self(), rest[1].bus.Self()})
	next := leaderOf(t, rest)
	if next == leader {
		t.Fatal("the cut leader still leads")
	}
	write(next, 100)
	net.Pause(others(rest, next)[0].bus.Self())
	net.Partition()
	net.HealAll()
	write(leaderOf(t, members), 100)
	net.Set(sim.Options{Seed: seed})
	lastLeader := leaderOf(t, members)
	if err := lastLeader.raft.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}
	sum, _ := lastLeader.fsm.read()
	if sum < want {
		t.Errorf("%d acknowledged, %d there", want, sum)
	}
	settled(t, members, sum)
	for _, m := range members {
		m.stop()
	}
	net.Close()
}

// TestARestartedEmptyReplicaIsAnother is the restart trap: messages for the old
// incarnation do not reach the new one.
func TestARestartedEmptyReplicaIsAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: 1, MinDelay: time.Millisecond, MaxDelay: 2 * time.Millisecond})
		members := group(t, 3, net.Open, net.Addr, 0)
		leader := leaderOf(t, members)
		if err := leader.raft.Apply(number(1), 0).Error(); err != nil {
			t.Fatal(err)
		}
		lost := others(members, leader)[0]
		net.Crash(lost.bus.Self())
		lost.stop()
		b, err := net.Open(bus.Options{Self: lost.bus.Self(), Incarnation: 2, ClusterName: "test", ClusterID: "id"})
		if err != nil {
			t.Fatal(err)
		}
		b.SetResolver(net.Addr)
		again := &member{id: bus.ServerID(b.Self(), "2", 1), bus: b}
		again.start(t, nil, 0)
		time.Sleep(5 * time.Second)
		if s := b.Stats(); s.Misaddressed == 0 {
			t.Error("nothing was sent to the old incarnation")
		}
		if n := again.raft.LastIndex(); n != 0 {
			t.Errorf("the new incarnation took %d entries for the old one", n)
		}
		if leader.raft.State() != raft.Leader {
			t.Error("the leader lost its place")
		}
		for _, m := range append(others(members, lost), again) {
			m.stop()
		}
		net.Close()
	})
}

func TestMisaddressedVotesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: 1})
		a, _ := net.Open(bus.Options{Self: "a", ClusterName: "test", ClusterID: "id"})
		b, _ := net.Open(bus.Options{Self: "b", ClusterName: "test", ClusterID: "id"})
		a.SetResolver(net.Addr)
		ta := a.Transport(1, "a#1.1", 1)
		b.Transport(1, "b#1.1", 1)
		var resp raft.RequestVoteResponse
		if err := ta.RequestVote("b#1.2", "", &raft.RequestVoteRequest{Term: 9}, &resp); !errors.Is(err, bus.ErrUnsent) {
			t.Errorf("another generation: %v", err)
		}
		wrong := a.Transport(1, "a#1.1", 2)
		if err := wrong.RequestVote("b#1.1", "", &raft.RequestVoteRequest{Term: 9}, &resp); !errors.Is(err, bus.ErrUnsent) {
			t.Errorf("another epoch: %v", err)
		}
		forged := a.Transport(1, "c#1.1", 1)
		if err := forged.RequestVote("b#1.1", "", &raft.RequestVoteRequest{Term: 9}, &resp); !errors.Is(err, bus.ErrUnsent) {
			t.Errorf("a forged sender: %v", err)
		}
		if s := b.Stats(); s.Misaddressed != 2 || s.Strangers != 1 {
			t.Errorf("%+v", s)
		}
		a.Close()
		b.Close()
	})
}

func TestABrokenSnapshotStreamIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: 1, MinDelay: time.Millisecond, MaxDelay: time.Millisecond})
		a, _ := net.Open(bus.Options{Self: "a", ClusterName: "test", ClusterID: "id"})
		b, _ := net.Open(bus.Options{Self: "b", ClusterName: "test", ClusterID: "id"})
		a.SetResolver(net.Addr)
		ta, tb := a.Transport(1, "a#1.1", 1), b.Transport(1, "b#1.1", 1)
		sent := make(chan error, 1)
		go func() {
			var resp raft.InstallSnapshotResponse
			data := io.MultiReader(bytes.NewReader(make([]byte, 10<<20)), cutAt{net})
			sent <- ta.InstallSnapshot("b#1.1", "", &raft.InstallSnapshotRequest{Term: 1, SnapshotVersion: 1}, &resp, data)
		}()
		rpc := <-tb.Consumer()
		if size := rpc.Command.(*raft.InstallSnapshotRequest).Size; size != bus.HandleSize {
			t.Errorf("size %d", size)
		}
		handle, _ := io.ReadAll(rpc.Reader)
		r, err := tb.Stream(handle)
		if err != nil {
			t.Fatal(err)
		}
		n, err := io.Copy(io.Discard, r)
		if !errors.Is(err, bus.ErrBroken) {
			t.Errorf("%d bytes, then %v", n, err)
		}
		rpc.Respond(&raft.InstallSnapshotResponse{}, err)
		if err := <-sent; err == nil {
			t.Error("the sender heard nothing of it")
		}
		a.Close()
		b.Close()
		if _, err := tb.Stream(handle); !errors.Is(err, bus.ErrBroken) {
			t.Errorf("a handle whose time is over: %v", err)
		}
	})
}

// cutAt crashes the sender's node when it is read.
type cutAt struct{ net *sim.Sim }

func (c cutAt) Read([]byte) (int, error) {
	c.net.Crash("a")
	return 0, io.ErrNoProgress
}
