package replicas

import (
	"maps"
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
)

// elections counts the elections that this node has won. Planned handovers do not count.
type elections struct {
	mu       sync.Mutex
	won      uint64
	followed map[int]meta.NodeID    // by partition, the last other leader since this node last led it
	replaced map[meta.NodeID]uint64 // the elections that replaced each leader
}

// follow records that another node leads partition p.
func (e *elections) follow(p int, leader meta.NodeID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.followed == nil {
		e.followed, e.replaced = map[int]meta.NodeID{}, map[meta.NodeID]uint64{}
	}
	e.followed[p] = leader
}

// win records an election in partition p. The first election of a partition replaces no leader.
func (e *elections) win(p int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.won++
	if leader, ok := e.followed[p]; ok {
		e.replaced[leader]++
	}
}

// lead records that this node leads partition p, by an election or by a handover.
func (e *elections) lead(p int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.followed, p)
}

func (e *elections) count() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.won
}

// Failovers returns how often this node has replaced each leader of a partition by an election.
func (h *Host) Failovers() map[meta.NodeID]uint64 {
	h.elections.mu.Lock()
	defer h.elections.mu.Unlock()
	return maps.Clone(h.elections.replaced)
}

// ElectionsWon returns how many elections this node has won.
func (h *Host) ElectionsWon() uint64 { return h.elections.count() }
