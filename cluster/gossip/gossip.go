// Package gossip finds nodes and suspects them, by memberlist over the bus's
// port. What it says is a hint: it tells where a node lives and whether it seems
// to, and never decides who is a member, who leads, or who is dead for good.
//
// A node's name in memberlist is its id and incarnation, so that a node that
// comes back is a new one, at whatever address, and an old name's death is no
// news about it.
package gossip

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/cachedserver/cached/cluster/alarm"
)

// Member is what a node says of itself, in at most 512 bytes of JSON.
type Member struct {
	ID          string `json:"i"`
	Incarnation uint64 `json:"n"`
	Cluster     string `json:"c"` // id; others of another are ignored
	Zone        string `json:"z,omitempty"`
	Version     uint32 `json:"v"`
	Port        int    `json:"p"` // of the any-key door
	Addr        string `json:"-"` // of its bus, as seen
}

// Options of a pool.
type Options struct {
	Transport memberlist.NodeAwareTransport
	Name      string // of the cluster: memberlist's label
	Self      Member
	IP        string // that others reach this node at
	BusPort   int
	Probe     time.Duration // how often one other node is probed; 1 s
	Log       *slog.Logger
	Changed   func(Member, bool) // a member appeared (true) or seems to be gone
}

// memberList is the part of *memberlist.Memberlist that a Pool uses. With a field of the concrete type,
// Go would compile memberlist's generic B-tree again in every package that uses a cluster node.
type memberList interface {
	Join(addrs []string) (int, error)
	Leave(timeout time.Duration) error
	Shutdown() error
}

// Pool is this node's view of who is there.
type Pool struct {
	opts Options
	list memberList
	mu   sync.Mutex
	seen map[string]Member // by id: the newest incarnation that seems alive
}

// Open starts to listen and to answer; Join finds others.
func Open(o Options) (*Pool, error) {
	p := &Pool{opts: o, seen: map[string]Member{}}
	c := memberlist.DefaultLANConfig()
	c.Name = fmt.Sprintf("%s#%x", o.Self.ID, o.Self.Incarnation)
	c.Label = o.Name
	c.Transport = o.Transport
	c.AdvertiseAddr, c.AdvertisePort, c.BindPort = o.IP, o.BusPort, o.BusPort
	c.Delegate, c.Events = (*delegate)(p), (*events)(p)
	c.Logger = slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug)
	c.DNSConfigPath = ""
	c.EnableCompression = false // it allocates 64 KiB for a packet of 100 bytes; either kind is read
	if o.Probe > 0 {
		c.ProbeInterval, c.ProbeTimeout = o.Probe, o.Probe/2
	}
	time.Sleep(alarm.UntilNext(alarm.Tick)) // its tickers begin now, and end when the node wakes anyway
	list, err := memberlist.Create(c)
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	p.list = list
	return p, nil
}

// Join tells the nodes at addrs of this one, and hears of those they know. It
// may take seconds.
func (p *Pool) Join(addrs []string) error {
	_, err := p.list.Join(addrs)
	return err
}

// Alive says whether a node seems to live, in any incarnation.
func (p *Pool) Alive(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, alive := p.seen[id]
	return alive
}

// Member returns the newest incarnation of a node that seems alive.
func (p *Pool) Member(id string) (m Member, alive bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, alive = p.seen[id]
	return m, alive
}

// Members are those that seem to live, this node included.
func (p *Pool) Members() []Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]Member, 0, len(p.seen))
	for _, m := range p.seen {
		all = append(all, m)
	}
	return all
}

// Close tells the others that this node goes, for at most so long, and stops.
func (p *Pool) Close(farewell time.Duration) error {
	if farewell > 0 {
		p.list.Leave(farewell) //nolint:errcheck // they notice anyway
	}
	return p.list.Shutdown()
}

func (p *Pool) read(n *memberlist.Node) (m Member, ok bool) {
	if json.Unmarshal(n.Meta, &m) != nil || m.ID == "" || m.Cluster != p.opts.Self.Cluster {
		return m, false
	}
	m.Addr = net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
	return m, true
}

// events is memberlist's EventDelegate.
type events Pool

// NotifyJoin implements memberlist.EventDelegate.
func (e *events) NotifyJoin(n *memberlist.Node) {
	p := (*Pool)(e)
	m, ok := p.read(n)
	if !ok {
		return
	}
	p.mu.Lock()
	newer := p.seen[m.ID].Incarnation <= m.Incarnation
	if newer {
		p.seen[m.ID] = m
	}
	p.mu.Unlock()
	if newer {
		p.opts.Changed(m, true)
	}
}

// NotifyLeave implements memberlist.EventDelegate.
func (e *events) NotifyLeave(n *memberlist.Node) {
	p := (*Pool)(e)
	m, ok := p.read(n)
	if !ok {
		return
	}
	p.mu.Lock()
	present := p.seen[m.ID].Incarnation == m.Incarnation
	if present {
		delete(p.seen, m.ID)
	}
	p.mu.Unlock()
	if present {
		p.opts.Changed(m, false)
	}
}

// NotifyUpdate implements memberlist.EventDelegate.
func (e *events) NotifyUpdate(n *memberlist.Node) { e.NotifyJoin(n) }

// delegate is memberlist's Delegate: it adds nothing but the member's own words.
type delegate Pool

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(limit int) []byte {
	b, err := json.Marshal(d.opts.Self)
	if err != nil || len(b) > limit {
		return nil
	}
	return b
}

// NotifyMsg implements memberlist.Delegate.
func (d *delegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState([]byte, bool) {}
