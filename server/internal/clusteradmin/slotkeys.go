package clusteradmin

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
)

// A node that reports the keys of a slot includes the colocated ones, which it gets from the last partition's leader.

const (
	errColocatedKeys = protocol.Error("CLUSTERDOWN The partition of the colocated keys is unavailable")
	slotKeysTimeout  = 10 * time.Second
)

// slotKeysRequest is the body of a membership.CallSlotKeys message.
type slotKeysRequest struct {
	DB, First, Last int
	Now             int64
	Limit           int64 // of the keys to return; with 0, all keys are only counted
}

// slotKeys is the answer to a slotKeysRequest.
type slotKeys struct {
	Counts map[int]int64 // by slot
	Keys   [][]byte
}

// slotReader is the part of a database that a slotKeysRequest reads.
type slotReader interface {
	Begin(now int64, noTouch bool)
	ColocatedInSlots(first, last int, visit func(slot uint16, key []byte) bool)
}

func (r slotKeysRequest) run(db slotReader) slotKeys {
	found := slotKeys{Counts: map[int]int64{}}
	db.Begin(r.Now, true)
	db.ColocatedInSlots(r.First, r.Last, func(slot uint16, key []byte) bool {
		if found.Counts[int(slot)]++; r.Limit == 0 {
			return true
		}
		found.Keys = append(found.Keys, bytes.Clone(key))
		return int64(len(found.Keys)) < r.Limit
	})
	return found
}

// ServeSlotKeys makes a node answer its peers' requests for colocated keys. start runs a function in the background.
func ServeSlotKeys(node *cluster.Node, e *engine.Engine, start func(func()) bool) {
	ks := e.Keyspace()
	node.Handle(membership.CallSlotKeys, func(_ cluster.NodeID, body []byte, reply func([]byte)) {
		var r slotKeysRequest
		work := func() {
			db := ks.View()
			db.Select(r.DB)
			answer, _ := json.Marshal(r.run(db)) //nolint:errcheck // plain fields only
			reply(answer)
		}
		if json.Unmarshal(body, &r) != nil || r.DB < 0 || r.DB >= ks.Databases() || !start(work) {
			reply(nil)
		}
	})
}

// colocatedKeys returns the colocated keys of a range of slots. It returns none if this node stores none of the slots.
func (h Handler) colocatedKeys(c *engine.Call, first, last int, limit int64) (found slotKeys, err error) {
	l := c.DB.Keyspace().Layout().In(c.DB.Index())
	if l.Rules() == nil || !h.partitions.Up() {
		return found, nil
	}
	node, stored := h.member.Node(), false
	for p, part := range node.Topology().Partitions {
		stored = stored || l.OfSlot(first) <= p && p <= l.OfSlot(last) && hasReplica(&part, node.ID())
	}
	r, owner := slotKeysRequest{c.DB.Index(), first, last, c.Now, limit}, h.partitions.Leader(l.Last())
	switch {
	case !stored:
		return found, nil
	case owner == node.ID() || l.Single():
		return r.run(c.DB), nil
	case owner == "":
		return found, errColocatedKeys
	}
	body, _ := json.Marshal(r) //nolint:errcheck // plain fields only
	answers := make(chan []byte, 1)
	node.CallAsync(owner, membership.CallSlotKeys, body, func(answer []byte, _ error) { answers <- bytes.Clone(answer) })
	select {
	case answer := <-answers:
		if json.Unmarshal(answer, &found) == nil {
			return found, nil
		}
	case <-time.After(slotKeysTimeout):
	}
	return found, errColocatedKeys
}
