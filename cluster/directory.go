package cluster

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/gossip"
)

// directoryHooks is what the topology needs from the components that are built on it.
type directoryHooks interface {
	// Hosts reports whether a replica of partition p is open on this node.
	Hosts(p int) bool
}

// directory is what this node knows of the members: their addresses, whether they respond, and what they lead.
type directory struct {
	proc     *process
	options  *Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metadata
	hooks    directoryHooks

	book      *addressBook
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

// newDirectory returns a directory with an empty topology. It reads no file.
func newDirectory(p *process, metadata *metadata, hooks directoryHooks) *directory {
	d := &directory{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, hooks: hooks, leaders: newLeaderTable()}
	d.book = newAddressBook(d)
	d.topology.Store(&Topology{Self: d.me.Node, index: map[NodeID]int{}})
	return d
}

// openBus has the bus listen, with the secrets that this node knew before its start.
func (d *directory) openBus() error {
	allowClear, err := d.resumeSecret()
	if err != nil {
		return err
	}
	return d.proc.openBus(d.knownSecrets(), d.passwords(), allowClear)
}

// serve lets the bus resolve node IDs, and registers the bus handlers.
func (d *directory) serve() {
	b := d.proc.Bus()
	b.SetResolver(d.book.lookup)
	b.OnRelay(func(NodeID) { d.askWhoLeads() }) // replicas may have taken their leaders there for lost
	b.HandleStranger(kindSecret, d.serveSecret)
	b.Handle(kindLeads, d.serveLeads)
	b.Handle(kindWhoLeads, func(r bus.Request) { r.Reply(d.leaders.encode("")) })
}

// Book returns the addresses of the members.
func (d *directory) Book() *addressBook { return d.book }
