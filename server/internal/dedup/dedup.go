// Package dedup lets equal replies share their memory. One write can wake thousands of blocked clients, which all
// get the same stream entry or filled value.
package dedup

import (
	"bytes"
	"sync"
	"unsafe"
	"weak"

	"github.com/cachedserver/cached/protocol"
)

// Recent remembers the latest few replies without keeping them in memory. The zero value is ready to use, and it
// is safe for concurrent use.
type Recent struct {
	mu      sync.Mutex
	entries [8]entry
	next    int
}

type entry struct {
	start weak.Pointer[byte]
	size  int
}

// Share returns an earlier reply that equals b, and true. If there is none, it returns b, which must then never
// change. b must be on the Go heap, and not empty.
func (r *Recent) Share(b []byte) (shared []byte, found bool) {
	if shared = r.Find(b); shared != nil {
		return shared, true
	}
	r.Add(b)
	return b, false
}

// Find returns an earlier reply that equals b, or nil.
func (r *Recent) Find(b []byte) []byte {
	r.mu.Lock()
	entries := r.entries
	r.mu.Unlock()
	for _, e := range entries {
		if e.size != len(b) {
			continue
		}
		if start := e.start.Value(); start != nil && bytes.Equal(unsafe.Slice(start, e.size), b) {
			return unsafe.Slice(start, e.size)
		}
	}
	return nil
}

// Add remembers b, under the conditions of Share.
func (r *Recent) Add(b []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries[r.next], r.next = entry{weak.Make(&b[0]), len(b)}, (r.next+1)%len(r.entries)
}

// Bulk writes a shared string without copying it.
func Bulk(out *protocol.Writer, s []byte) { out.BulkPinned(pinned(s)) }

// Write writes a shared reply without copying it.
func Write(out *protocol.Writer, reply []byte) {
	out.RawPinned(pinned(reply[:len(reply)-1]), reply[len(reply)-1])
}

type pinned []byte

func (p pinned) Bytes() []byte { return p }
func (pinned) Release()        {}
