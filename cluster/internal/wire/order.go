package wire

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// Order is one step of the planner's, for the leader of a partition. It holds
// only for the configuration that it was made for.
type Order struct {
	Action    placement.Action `json:"action"`
	Partition int              `json:"partition"`
	Epoch     uint64           `json:"epoch"`
	Config    uint64           `json:"config"`
	Replica   meta.Replica     `json:"replica"`

	Optional  bool           `json:"optional,omitempty"`  // see placement.Step
	Survivors []meta.Replica `json:"survivors,omitempty"` // see placement.Step
	End       meta.LogEnd    `json:"end,omitzero"`        // see placement.Step
}

// OrderAnswer is the outcome of an Order, with the state of the group if the node still leads it.
type OrderAnswer struct {
	Verdict []byte       `json:"verdict"`
	Group   *GroupReport `json:"group"`
}

// Extension is the metadata leader's reply to a request to extend a lease.
type Extension struct {
	Granted bool `json:"granted"`
	Resets  int  `json:"resets"` // the node must have applied this many resets before it uses the lease
}
