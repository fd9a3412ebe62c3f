package peers

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// AddressBook knows where nodes live and when they were last heard of. What a
// node says of itself now is newer than what the metadata says; what is kept in the
// dir serves until there is metadata.
type AddressBook struct {
	directory *Directory
	mu        sync.Mutex
	said      map[meta.NodeID]toldAddress // by the node itself, to this one
	saved     map[meta.NodeID]string      // from the dir
	seen      map[meta.NodeID]time.Time   // last sign of life
	lost      map[meta.NodeID]time.Time   // since when gossip takes a node to be dead; a sign of life ends it
}

// toldAddress is where an incarnation of a node said that it lives.
type toldAddress struct {
	incarnation uint64
	addr        string
	gossiped    bool // addr comes from gossip, which cannot carry a name
}

func newAddressBook(d *Directory) *AddressBook {
	return &AddressBook{directory: d, said: map[meta.NodeID]toldAddress{}, saved: map[meta.NodeID]string{}, seen: map[meta.NodeID]time.Time{}, lost: map[meta.NodeID]time.Time{}}
}

// Load reads the peers' addresses that the dir has. They are a hint: without it the
// metadata and the join list serve.
func (b *AddressBook) Load() {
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
	if !errors.Is(err, os.ErrNotExist) && !datadir.Refused(err) {
		moved = d.me.DiscardPeers()
	}
	d.log.Warn("cannot load the saved addresses of the other cluster nodes", "file", path, "why", err, "moved_to", moved,
		"remedy", "the file is rebuilt automatically when another node responds. If no node responds, specify running nodes with --join")
}

// isName reports whether a host is a name, which each machine may resolve differently.
func isName(host string) bool { return host != "" && net.ParseIP(host) == nil }

// Lookup is the bus's resolver.
func (b *AddressBook) Lookup(id meta.NodeID) string {
	b.mu.Lock()
	said, kept := b.said[id], b.saved[id]
	b.mu.Unlock()
	m := b.directory.metadata.Meta().Nodes[id]
	switch {
	case said.gossiped && m != nil && isName(m.Host):
		return wire.AddressOf(m)
	case said.addr != "" && (m == nil || said.incarnation >= m.Incarnation):
		return said.addr
	case m != nil && wire.AddressOf(m) != "":
		return wire.AddressOf(m)
	}
	return kept
}

// Heard notes a sign of life, and the address that the incarnation told: "" of one that
// listens on all addresses and knows none. An incarnation does not move, though it may be
// told of by several names: connections to it stay.
func (b *AddressBook) Heard(id meta.NodeID, incarnation uint64, addr string) {
	b.note(id, toldAddress{incarnation: incarnation, addr: addr})
}

// note is heard for an address from any source.
func (b *AddressBook) note(id meta.NodeID, told toldAddress) {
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

// Missed notes that gossip takes an incarnation of a node to be dead.
func (b *AddressBook) Missed(id meta.NodeID, incarnation uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.lost[id]; !known && incarnation >= b.said[id].incarnation {
		b.lost[id] = time.Now()
	}
}

// LostSince is since when a node is missed; false: it is not.
func (b *AddressBook) LostSince(id meta.NodeID) (t time.Time, missed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, missed = b.lost[id]
	return t, missed
}

func (b *AddressBook) silence(id meta.NodeID) (d time.Duration, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, known := b.seen[id]
	return time.Since(t), known
}

// Alive reports whether a node was heard recently, or gossip considers it alive.
func (b *AddressBook) Alive(id meta.NodeID) bool {
	d, known := b.silence(id)
	return (known && d < b.directory.proc.SilentAfter()) || b.directory.GossipAlive(id)
}

// Save writes the peers' addresses into the dir, if they changed.
func (b *AddressBook) Save() {
	if b.directory.me.Dir() == "" {
		return
	}
	now := map[meta.NodeID]string{}
	for _, id := range b.directory.metadata.Peers() {
		now[id] = b.Lookup(id)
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

// HasSaved says that the dir has addresses.
func (b *AddressBook) HasSaved() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.saved) > 0
}

// Addresses lists all that is known of peers' addresses, to be asked in turn.
func (b *AddressBook) Addresses() []string {
	var out []string
	for _, id := range b.directory.metadata.Peers() {
		if addr := b.Lookup(id); addr != "" {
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
