package peers

import "github.com/cachedserver/cached/cluster/meta"

// KnownLeader returns the entry of the leader table for p.
func (d *Directory) KnownLeader(p int) (leader meta.NodeID, term uint64) {
	l := d.leaders.get(p)
	return l.node, l.term
}

// SetLeader changes the leader table.
func (d *Directory) SetLeader(p int, epoch, term uint64, leader meta.NodeID) {
	d.leaders.set(p, leadership{epoch, term, leader})
}

// BookWith returns a new address book that has one saved address.
func (d *Directory) BookWith(id meta.NodeID, saved string) *AddressBook {
	b := newAddressBook(d)
	b.saved[id] = saved
	return b
}

// Gossiped records an address from gossip.
func (b *AddressBook) Gossiped(id meta.NodeID, incarnation uint64, addr string) {
	b.note(id, toldAddress{incarnation: incarnation, addr: addr, gossiped: true})
}

// MarkSecretRequired does to the directory what a join response with a secret does, but leaves the bus alone.
func (d *Directory) MarkSecretRequired() { d.secret.required.Store(true) }

func (d *Directory) FollowSecret(s *meta.State) { d.followSecret(s) }

func (d *Directory) BuildTopology(s *meta.State) *Topology { return d.buildTopology(s) }
