package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// nodeAccount is what a node says of itself when it is asked how it stands. Whoever
// is asked for a Status asks all members for theirs.
type nodeAccount struct {
	Ready      bool               `json:"ready"`
	Why        string             `json:"why"`
	Vitals     Vitals             `json:"vitals"`
	Memory     int64              `json:"usable_memory,omitempty"`
	Uptime     int64              `json:"uptime"`    // s
	ClockOff   int64              `json:"clock_off"` // ns
	Durable    bool               `json:"durable"`
	Lineage    uint64             `json:"lineage,omitempty"`
	Fault      string             `json:"disk_fault,omitempty"`
	Health     HealthStatus       `json:"health,omitzero"`
	LogBytes   int64              `json:"log_bytes"`
	LogBound   int64              `json:"log_bound"`
	Elections  uint64             `json:"elections"`
	MetaTerm   uint64             `json:"meta_term"`
	MetaIndex  uint64             `json:"meta_index"`
	Led        []groupAccount     `json:"led"`
	Copies     []replicaAccount   `json:"copies,omitempty"`     // of partitions without a leader
	LogEnds    []leaderlessReport `json:"log_ends,omitempty"`   // of replicas without a leader
	Unreadable []int              `json:"unreadable,omitempty"` // partitions whose old WAL cannot be read
	Voters     []NodeID           `json:"voters,omitempty"`     // of the meta group, by its leader
	Learners   []NodeID           `json:"learners,omitempty"`
	Preferred  map[int]NodeID     `json:"preferred,omitempty"` // see controller.preferredLeaders
	Costly     []CostlyWorkload   `json:"costly,omitempty"`

	Room    roomReport `json:"room,omitzero"`
	Joining bool       `json:"joining,omitempty"` // it has not applied its own join yet

	Rates meta.Mix    `json:"rates,omitzero"`
	Split SplitStatus `json:"split,omitzero"` // see controller.splitStatus

	History meta.History `json:"history,omitzero"`

	Received uint64 `json:"received,omitempty"` // bytes of snapshots since the node started

	Misannounced map[NodeID]misannounced `json:"misannounced,omitempty"`

	Clock  clock.Condition       `json:"clock,omitempty"`
	Future map[int]time.Duration `json:"future,omitempty"` // by partition, how far its time is ahead

	Unanswered bool            `json:"unanswered,omitempty"` // see Node.lacksReplies
	Overload   overload.Source `json:"overload,omitempty"`
}

// groupAccount is what a leader says of its partition.
type groupAccount struct {
	Partition int           `json:"p"`
	Epoch     uint64        `json:"e"`
	Term      uint64        `json:"t"`
	Index     uint64        `json:"i"`
	Bytes     int64         `json:"b"`
	Keys      int64         `json:"k"`
	Evicted   int64         `json:"v"`
	Others    []peerAccount `json:"o"`
}

type peerAccount struct {
	Generation uint64 `json:"g"`
	Lag        uint64 `json:"l"`
	CaughtUp   bool   `json:"c"`
	Filling    bool   `json:"f"`
	Filled     int64  `json:"b"`
	Waits      bool   `json:"w"`
}

// account says how this node stands.
func (n *Node) account() nodeAccount {
	a := nodeAccount{
		Uptime: int64(time.Since(n.proc.Started()) / time.Second), Durable: n.replicas.currentWAL() != nil,
		LogBytes: n.proc.Budget().Used(), LogBound: n.proc.Budget().Total(), Elections: n.replicas.electionsWon(), Lineage: n.proc.Lineage(),
	}
	clockStatus := n.options.Clock.Status()
	a.Clock, a.ClockOff, a.Future = clockStatus.Condition(), int64(clockStatus.Behind), n.replicas.futurePartitions()
	a.Ready, a.Why = n.Ready()
	if n.Feature() >= meta.FeatureRelease9 {
		a.Received = n.proc.Bus().Stats().StreamBytesIn
		a.History = n.mix.history(n.Feature() >= meta.FeatureRelease10)
	}
	a.Memory, a.Misannounced = n.proc.usableMemory(), n.peers.misannouncedPeers()
	a.Fault, a.Health = n.watch.diskFault(), healthStatus(n.Health(n.me.Node))
	a.MetaTerm, a.MetaIndex = n.MetaEnd()
	if n.options.Vitals != nil {
		a.Vitals = n.options.Vitals()
		if a.Ready && a.Vitals.Unready != "" {
			a.Ready, a.Why = false, a.Vitals.Unready
		}
	}
	n.replicas.fillAccount(&a)
	a.Joining = !n.metadata.isMember()
	if n.Feature() >= meta.FeatureRelease8 {
		a.Costly = n.costs.costly(time.Now())
	}
	a.Unanswered, a.Overload = n.watch.lacksReplies(clockStatus), n.watch.cpuOverload()
	if n.Meta().CanSplit() {
		a.Rates, a.Split = n.mix.rates(), n.controller.splitStatus()
	}
	if n.metadata.leads() {
		a.Voters, a.Learners = n.metadata.metaMembers()
		a.Preferred = n.controller.preferredLeaders()
	}
	return a
}

// fillAccount sets the fields of an account that describe the node's replicas.
func (h *replicaHost) fillAccount(a *nodeAccount) {
	var led []int
	h.each(func(r *replica) {
		if r.group.Readable() {
			a.Led, led = append(a.Led, r.account()), append(led, r.p)
		} else if leader, _ := r.group.Leader(); leader == "" {
			a.LogEnds = append(a.LogEnds, r.reportLeaderless())
		}
	})
	a.Copies, a.Room = h.copies(), h.reportRoom(led)
	for _, r := range h.reportRecoverable(h.metadata.Meta()) {
		if r.Index == 0 && !r.Withheld {
			a.Unreadable = append(a.Unreadable, r.Partition)
		}
	}
}

func (r *replica) account() groupAccount {
	g := groupAccount{Partition: r.p, Epoch: r.epoch, Term: r.group.Term(), Index: r.group.Applied()}
	if size := r.host.options.Size; size != nil {
		g.Bytes, g.Keys = size(r.p)
	}
	if evictions := r.host.options.Evictions; evictions != nil {
		g.Evicted = evictions(r.p)
	}
	for _, p := range r.group.Progress() {
		_, generation := serverOf(p.ID)
		g.Others = append(g.Others, peerAccount{Generation: generation, Lag: p.Lag, CaughtUp: p.CaughtUp, Filling: p.Filling, Filled: p.Filled, Waits: p.Waits})
	}
	return g
}

// metaMembers are who votes in the meta group, and who does not, as this node knows.
func (t *metadata) metaMembers() (voters, learners []NodeID) {
	g := t.group.Load()
	if g == nil {
		return nil, nil
	}
	c := g.Configuration()
	if t.awaitsMetaLeader() {
		c = g.Latest()
	}
	for _, s := range c.Servers {
		if node, _ := serverOf(s.ID); s.Voter {
			voters = append(voters, node)
		} else {
			learners = append(learners, node)
		}
	}
	return voters, learners
}

func (n *Node) serveAccount(r bus.Request) {
	n.proc.Go(func() { r.Reply(encode(n.account())) }) // sums up figures of all partitions
}

// Answers says whether a member is there and answers.
func (n *Node) Answers(id NodeID) bool { return n.answers(n.proc.Context(), id) }

func (n *Node) answers(ctx context.Context, id NodeID) bool {
	if id == n.me.Node {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, accountPatience)
	defer cancel()
	_, err := n.proc.Bus().Call(ctx, id, kindClock, nil)
	return err == nil
}

// accounts asks all members, and waits for those that answer before ctx ends. It also returns
// the errors of members that accept connections but fail the handshake.
func (n *Node) accounts(ctx context.Context, s *meta.State) (all map[NodeID]nodeAccount, rejections map[NodeID]error) {
	var mu sync.Mutex
	all, rejections = map[NodeID]nodeAccount{n.me.Node: n.account()}, map[NodeID]error{}
	var asked sync.WaitGroup
	peers := slices.DeleteFunc(s.NodeIDs(), func(id NodeID) bool { return id == n.me.Node })
	voters, _ := n.metadata.metaMembers()
	for _, id := range voters { // a removed node may still vote
		if id != n.me.Node && !slices.Contains(peers, id) {
			peers = append(peers, id)
		}
	}
	for _, peer := range peers {
		asked.Go(func() {
			var a nodeAccount
			b, err := n.proc.Bus().Call(ctx, peer, kindAccount, nil)
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, bus.ErrUnproven) || errors.Is(err, bus.ErrHandshake) {
				rejections[peer] = err
			} else if err == nil && json.Unmarshal(b, &a) == nil {
				all[peer] = a
			}
		})
	}
	asked.Wait()
	return all, rejections
}
