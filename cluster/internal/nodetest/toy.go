package nodetest

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"maps"
	"strings"
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// Toy is a Machine of counters: an entry "name\x00id" adds one to the name, once
// for each id.
type Toy struct {
	mu    sync.Mutex
	parts map[int]map[string]int
	leads map[int]uint64
	drops int
	slow  chan struct{} // a drop waits for it; nil: none does
}

// NewToy returns an empty machine.
func NewToy() *Toy { return &Toy{parts: map[int]map[string]int{}, leads: map[int]uint64{}} }

// Apply implements cluster.Machine.
func (m *Toy) Apply(p int, _, _ uint64, entry []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.parts[p] == nil {
		m.parts[p] = map[string]int{}
	}
	if m.parts[p][string(entry)]++; m.parts[p][string(entry)] == 1 {
		name, _, _ := strings.Cut(string(entry), "\x00")
		m.parts[p][name]++
	}
}

// Get returns a counter of partition p.
func (m *Toy) Get(p int, name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.parts[p][name]
}

// DelayDrops makes each later Drop wait until the channel is closed. It returns DropCount.
func (m *Toy) DelayDrops(until chan struct{}) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slow = until
	return m.drops
}

// DropCount counts the calls of Drop that have begun.
func (m *Toy) DropCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.drops
}

// Block makes all calls of the machine wait until resume is called.
func (m *Toy) Block() (resume func()) {
	m.mu.Lock()
	return m.mu.Unlock
}

type toySnapshot map[string]int

func (s toySnapshot) WriteTo(w io.Writer) (int64, error) {
	b, err := json.Marshal(s)
	if err != nil {
		return 0, err
	}
	n, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return int64(n), err
}

func (toySnapshot) Close() {}

// Snapshot implements cluster.Machine.
func (m *Toy) Snapshot(p int) (cluster.Snapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return toySnapshot(maps.Clone(m.parts[p])), nil
}

// Restore implements cluster.Machine.
func (m *Toy) Restore(p int, r io.Reader) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	next := map[string]int{}
	if err := json.NewDecoder(io.LimitReader(r, int64(binary.BigEndian.Uint32(head[:])))).Decode(&next); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.parts[p] = next
	return nil
}

// Drop implements cluster.Machine.
func (m *Toy) Drop(p int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.parts, p)
	m.drops++
	if slow := m.slow; slow != nil {
		m.mu.Unlock()
		<-slow
		m.mu.Lock()
	}
}

// Lead implements cluster.Machine.
func (m *Toy) Lead(p int, term uint64, leads bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.leads, p)
	if leads {
		m.leads[p] = term
	}
}

// Splitter is a cluster.Splitter for a Toy, whose counters stay in the first partition of their kind.
type Splitter struct{}

// CheckSplit implements cluster.Splitter.
func (Splitter) CheckSplit() error { return nil }

// Pause implements cluster.Splitter.
func (Splitter) Pause(context.Context) error { return nil }

// Seal implements cluster.Splitter.
func (Splitter) Seal(context.Context) error { return nil }

// Resume implements cluster.Splitter.
func (Splitter) Resume() {}

// SetUnsplit implements cluster.Splitter.
func (Splitter) SetUnsplit(bool) error { return nil }

// SetCache implements cluster.Splitter.
func (Splitter) SetCache(int, meta.Cache) error { return nil }
