package join

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/meta"
)

// discovery is the evidence that a cluster already exists at the join addresses. It keeps a
// node with bootstrap-expect from mistaking a refusal for the absence of a cluster.
//
// A peer that refuses a connection does not reveal whether it belongs to a cluster, so every
// refusal counts. It stands even if the peer becomes unreachable, until the same address
// replies that it belongs to no cluster. A failed handshake counts only until the next round,
// because a peer that exits at that moment looks the same.
//
// A reply from a cluster member also stands, until the same address or node ID replies that it
// belongs to no cluster. Nodes without disks can therefore form a new cluster after all restart.
type discovery struct {
	ports portProbes

	mu        sync.Mutex             // guards what follows
	members   map[string]meta.NodeID // by address: peers that replied as members of a cluster
	refusals  map[string]error       // by address
	handshake error                  // of the latest round
	running   int                    // nodes found in the latest round, including this one; 0 before the first round
}

// recordHellos records one round of hello calls. The three slices correspond by index.
func (d *discovery) recordHellos(self meta.NodeID, addrs []string, replies []hello, errs []error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.handshake, d.running = nil, countRunning(self, replies, errs)
	for i, err := range errs {
		switch {
		case errors.Is(err, bus.ErrRefused):
			d.addRefusal(addrs[i], err)
		case errors.Is(err, bus.ErrHandshake):
			d.handshake = err
		case err != nil:
		case replies[i].member:
			if d.members == nil {
				d.members = map[string]meta.NodeID{}
			}
			d.members[addrs[i]] = replies[i].Node
		default:
			delete(d.refusals, addrs[i])
			maps.DeleteFunc(d.members, func(addr string, id meta.NodeID) bool { return addr == addrs[i] || id == replies[i].Node })
		}
	}
}

// countRunning counts this node and the peers that replied or refused the connection.
func countRunning(self meta.NodeID, replies []hello, errs []error) int {
	named, refused := map[meta.NodeID]bool{self: true}, 0
	for i, err := range errs {
		if err == nil {
			named[replies[i].Node] = true
		} else if errors.Is(err, bus.ErrRefused) || errors.Is(err, bus.ErrHandshake) {
			refused++
		}
	}
	return len(named) + refused
}

// foundFewerThan reports whether a round has completed, and the latest found fewer than the expected nodes.
func (d *discovery) foundFewerThan(expected int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.running > 0 && d.running < expected
}

// recordJoin records the failure of a join request.
func (d *discovery) recordJoin(addr string, err error) {
	if errors.Is(err, meta.ErrRefused) || errors.Is(err, meta.ErrOlder) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.addRefusal(addr, fmt.Errorf("%s rejected the join request: %w", addr, err))
	}
}

// addRefusal requires mu.
func (d *discovery) addRefusal(addr string, err error) {
	if d.refusals == nil {
		d.refusals = map[string]error{}
	}
	d.refusals[addr] = err
}

// refusal returns one of the standing refusals, or nil.
func (d *discovery) refusal() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.refusals) == 0 {
		return d.handshake
	}
	return d.refusals[slices.Min(slices.Collect(maps.Keys(d.refusals)))]
}

// existingCluster returns the evidence that forbids a bootstrap, or nil if there is none.
func (d *discovery) existingCluster() error {
	if err := d.refusal(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.members) == 0 {
		return nil
	}
	addr := slices.Min(slices.Collect(maps.Keys(d.members)))
	return fmt.Errorf("node %s at %s reported that it is a member", d.members[addr], addr)
}

// Obstacles returns what keeps this node from joining or creating a cluster.
func (j *Joiner) Obstacles() status.JoinObstacles {
	d := &j.discovery
	return status.JoinObstacles{ClientPorts: d.ports.problems(), Refusal: d.refusal(), ExistingCluster: d.existingCluster()}
}

// OutsiderReason is unreadyReason for a node that belongs to no cluster.
func (j *Joiner) OutsiderReason() string {
	if j.discovery.refusal() != nil {
		return "not a member of a cluster yet: a peer refused this node; see the node's log for the reason"
	}
	if j.options.BootstrapExpect == 0 || j.me.Lost() || j.discovery.existingCluster() != nil {
		return "not a member of a cluster yet: see the node's log for the reason"
	}
	return j.FormingReason(j.options.BootstrapExpect)
}

// FormingReason is unreadyReason before the partitions exist. The node cannot serve yet, but it is ready
// while expected nodes are missing, because a supervisor may start the next node only after that. The last
// node to start finds all the others, so all nodes are ready together only when the cluster has formed.
func (j *Joiner) FormingReason(expected int) string {
	if j.discovery.foundFewerThan(expected) {
		return ""
	}
	return "the cluster is being created"
}
