package metagroup

import "github.com/cachedserver/cached/cluster/meta"

// OnMetadata has f called with the metadata whenever it has changed, one call at a time, from
// the node's own goroutine, before partitions that it places here are opened and before
// a topology that follows from it is published: so whoever is served finds in force what
// the metadata says of settings and users. First, at once, with the present one.
func (t *Replica) OnMetadata(f func(*meta.State)) {
	t.readersMu.Lock()
	defer t.readersMu.Unlock()
	t.readers = append(t.readers, f)
	f(t.Meta())
}

// Feature is the protocol version that all members speak: what a newer one brought
// must not be used before. It never falls.
func (t *Replica) Feature() uint32 { return t.Meta().Feature }

// AwaitMetadata calls done, from any goroutine, once the metadata here has a version. It must
// be quick.
func (t *Replica) AwaitMetadata(version uint64, done func()) {
	t.await(version, func(error) { done() })
}

// PublishMetadata tells the readers of a newer metadata.
func (t *Replica) PublishMetadata(s *meta.State) {
	t.readersMu.Lock()
	defer t.readersMu.Unlock()
	if s.Version == t.told {
		return
	}
	t.told = s.Version
	for _, f := range t.readers {
		f(s)
	}
}
