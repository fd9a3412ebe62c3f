package cluster

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/meta"
)

// addressBook knows where nodes live and when they were last heard of. What a
// node says of itself now is newer than what the metadata says; what is kept in the
// dir serves until there is metadata.
type addressBook struct {
	directory *directory
	mu        sync.Mutex
	said      map[NodeID]toldAddress // by the node itself, to this one
	saved     map[NodeID]string      // from the dir
	seen      map[NodeID]time.Time   // last sign of life
	lost      map[NodeID]time.Time   // since when gossip takes a node to be dead; a sign of life ends it
}

// toldAddress is where an incarnation of a node said that it lives.
type toldAddress struct {
	incarnation uint64
	addr        string
	gossiped    bool // addr comes from gossip, which cannot carry a name
}

func newAddressBook(d *directory) *addressBook {
	return &addressBook{directory: d, said: map[NodeID]toldAddress{}, saved: map[NodeID]string{}, seen: map[NodeID]time.Time{}, lost: map[NodeID]time.Time{}}
}

// load reads the peers' addresses that the dir has. They are a hint: without it the
// metadata and the join list serve.
func (b *addressBook) load() {
	if b.directory.me.Dir() == "" {
		return
	}
	d, path := b.directory, filepath.Join(b.directory.me.Dir(), datadir.PeersFile)
	kept, err := datadir.ReadPeers(d.me.Dir())
	moved := ""
	switch {
	case errors.Is(err, os.ErrNotExist) && !d.proc.Before().Peers:
		return
	case err == nil && kept[d.me.Node] == "":
		b.saved = kept
		return
	case err == nil:
		err = errors.New("the file belongs to another node")
	}
	if !errors.Is(err, os.ErrNotExist) {
		moved = d.me.DiscardPeers()
	}
	d.log.Warn("cannot load the saved addresses of the other cluster nodes", "file", path, "why", err, "moved_to", moved,
		"remedy", "the file is rebuilt automatically when another node responds. If no node responds, specify running nodes with --join")
}

func addressOf(m *meta.Node) string {
	if m.Host == "" || m.BusPort == 0 {
		return ""
	}
	return net.JoinHostPort(m.Host, strconv.Itoa(m.BusPort))
}

// isName reports whether a host is a name, which each machine may resolve differently.
func isName(host string) bool { return host != "" && net.ParseIP(host) == nil }

// lookup is the bus's resolver.
func (b *addressBook) lookup(id NodeID) string {
	b.mu.Lock()
	said, kept := b.said[id], b.saved[id]
	b.mu.Unlock()
	m := b.directory.metadata.Meta().Nodes[id]
	switch {
	case said.gossiped && m != nil && isName(m.Host):
		return addressOf(m)
	case said.addr != "" && (m == nil || said.incarnation >= m.Incarnation):
		return said.addr
	case m != nil && addressOf(m) != "":
		return addressOf(m)
	}
	return kept
}

// heard notes a sign of life, and the address that the incarnation told: "" of one that
// listens on all addresses and knows none. An incarnation does not move, though it may be
// told of by several names: connections to it stay.
func (b *addressBook) heard(id NodeID, incarnation uint64, addr string) {
	b.note(id, toldAddress{incarnation: incarnation, addr: addr})
}

// note is heard for an address from any source.
func (b *addressBook) note(id NodeID, told toldAddress) {
	m := b.directory.metadata.Meta().Nodes[id]
	byIP := m != nil && !isName(m.Host)
	b.mu.Lock()
	was := b.said[id]
	if told.incarnation < was.incarnation {
		b.mu.Unlock()
		return
	}
	b.seen[id] = time.Now()
	delete(b.lost, id)
	newer := told.incarnation > was.incarnation
	if !newer && (told.addr == "" || told.gossiped && was.addr != "" && !byIP) {
		told = was
	}
	b.said[id] = told
	b.mu.Unlock()
	if newer && was.addr != "" && was.addr != told.addr {
		b.directory.proc.Bus().Forget(id)
	}
}

// missed notes that gossip takes an incarnation of a node to be dead.
func (b *addressBook) missed(id NodeID, incarnation uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.lost[id]; !known && incarnation >= b.said[id].incarnation {
		b.lost[id] = time.Now()
	}
}

// lostSince is since when a node is missed; false: it is not.
func (b *addressBook) lostSince(id NodeID) (t time.Time, missed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, missed = b.lost[id]
	return t, missed
}

// silentAfter is how long a node may say nothing and count as alive.
func (p *process) silentAfter() time.Duration { return 4 * p.reportEvery() }

func (b *addressBook) silence(id NodeID) (d time.Duration, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, known := b.seen[id]
	return time.Since(t), known
}

func (b *addressBook) alive(id NodeID) bool {
	d, known := b.silence(id)
	return (known && d < b.directory.proc.silentAfter()) || b.directory.gossipAlive(id)
}

// save writes the peers' addresses into the dir, if they changed.
func (b *addressBook) save() {
	if b.directory.me.Dir() == "" {
		return
	}
	now := map[NodeID]string{}
	for _, id := range b.directory.metadata.peers() {
		now[id] = b.lookup(id)
	}
	b.mu.Lock()
	old, _ := json.Marshal(b.saved) //nolint:errcheck // plain maps
	next, _ := json.Marshal(now)    //nolint:errcheck // plain maps
	changed := string(old) != string(next) && len(now) > 0
	if changed {
		b.saved = now
	}
	b.mu.Unlock()
	if changed {
		if err := datadir.WriteFile(filepath.Join(b.directory.me.Dir(), datadir.PeersFile), next); err != nil {
			b.directory.log.Warn("cannot save the addresses of the other cluster nodes; check the disk", "error", err)
		}
	}
}

// hasSaved says that the dir has addresses.
func (b *addressBook) hasSaved() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.saved) > 0
}

// addresses lists all that is known of peers' addresses, to be asked in turn.
func (b *addressBook) addresses() []string {
	var out []string
	for _, id := range b.directory.metadata.peers() {
		if addr := b.lookup(id); addr != "" {
			out = append(out, addr)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, addr := range b.saved {
		out = append(out, addr)
	}
	return out
}
