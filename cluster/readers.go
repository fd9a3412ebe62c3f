package cluster

import "github.com/cachedserver/cached/cluster/meta"

// OnMetadata has f called with the metadata whenever it has changed, one call at a time, from
// the node's own goroutine, before partitions that it places here are opened and before
// a topology that follows from it is published: so whoever is served finds in force what
// the metadata says of settings and users. First, at once, with the present one.
func (n *Node) OnMetadata(f func(*meta.State)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.readers = append(n.readers, f)
	f(n.Meta())
}

// Feature is the protocol version that all members speak: what a newer one brought
// must not be used before. It never falls.
func (n *Node) Feature() uint32 { return n.Meta().Feature }

// AwaitMetadata calls done, from any goroutine, once the metadata here has a version. It must
// be quick.
func (n *Node) AwaitMetadata(version uint64, done func()) {
	n.metadata.await(version, func(error) { done() })
}

// publishMetadata tells the readers of a newer metadata.
func (n *Node) publishMetadata(s *meta.State) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.Version == n.told {
		return
	}
	n.told = s.Version
	for _, f := range n.readers {
		f(s)
	}
}
