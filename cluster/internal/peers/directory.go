package peers

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/gossip"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// Hooks is what the topology needs from the components that are built on it.
type Hooks interface {
	// Hosts reports whether a replica of partition p is open on this node.
	Hosts(p int) bool
}

// Directory is what this node knows of the members: their addresses, whether they respond, and what they lead.
type Directory struct {
	proc     *local.Process
	options  *local.Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metagroup.Replica
	hooks    Hooks

	book      *AddressBook
	addresses addressCheck
	unread    atomic.Pointer[string] // what could not be made of the join list, as last logged
	pool      atomic.Pointer[gossip.Pool]
	probes    probes
	secret    knownSecret
	leaders   *leaderTable
	topology  atomic.Pointer[Topology]

	watchersMu sync.Mutex // guards watchers, and is held while one of them runs
	watchers   []func(*Topology)
}

// New returns a directory with an empty topology. It reads no file.
func New(p *local.Process, metadata *metagroup.Replica, hooks Hooks) *Directory {
	d := &Directory{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, hooks: hooks, leaders: newLeaderTable()}
	d.book = newAddressBook(d)
	d.topology.Store(&Topology{Self: d.me.Node, index: map[meta.NodeID]int{}})
	return d
}

// OpenBus has the bus listen, with the secrets that this node knew before its start.
func (d *Directory) OpenBus() error {
	allowClear, err := d.resumeSecret()
	if err != nil {
		return err
	}
	passwords := d.options.Passwords // the bus needs them even if the first one is set later
	if d.options.Secrets != nil || d.options.TLS != nil {
		passwords = nil
	}
	return d.proc.OpenBus(d.KnownSecrets(), passwords, allowClear)
}

// Serve lets the bus resolve node IDs, and registers the bus handlers.
func (d *Directory) Serve() {
	b := d.proc.Bus()
	b.SetResolver(d.book.Lookup)
	b.OnRelay(func(meta.NodeID) { d.AskWhoLeads() }) // replicas may have taken their leaders there for lost
	b.HandleStranger(wire.KindSecret, d.serveSecret)
	b.Handle(wire.KindLeads, d.serveLeads)
	b.Handle(wire.KindWhoLeads, func(r bus.Request) { r.Reply(d.leaders.encode("")) })
}

// Book returns the addresses of the members.
func (d *Directory) Book() *AddressBook { return d.book }

// VotesWanted returns the number of metadata voters that there should be, given the members that this node hears.
func (d *Directory) VotesWanted(s *meta.State) int {
	return placement.VotesWanted(s, func(id meta.NodeID) bool { return id == d.me.Node || d.book.Alive(id) })
}
