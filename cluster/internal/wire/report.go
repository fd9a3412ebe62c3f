package wire

import (
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// Report is what a node tells the meta group's leader: that it lives, and how
// the groups stand that it leads.
type Report struct {
	Incarnation uint64              `json:"i"`
	Addr        string              `json:"a"`
	Memory      int64               `json:"mem,omitempty"`
	MayLead     bool                `json:"l"`
	LastResort  bool                `json:"lr,omitempty"`     // see watch.Watcher.IsLastResort
	Lapses      int                 `json:"lapses,omitempty"` // see watch.Lapses.Count
	Delay       time.Duration       `json:"delay,omitempty"`  // that the node blames on itself; only its neighbors probe it
	Groups      []GroupReport       `json:"g"`
	LogEnds     []LeaderlessReport  `json:"w,omitempty"` // of groups that have no leader here
	Recoverable []RecoverableReport `json:"r,omitempty"` // what is left here of replicas that are dead
	Joining     bool                `json:"j,omitempty"` // the node has not applied its own join, so Recoverable may be incomplete
	Room        RoomReport          `json:"room,omitzero"`
	Traffic     TrafficReport       `json:"t,omitzero"`
	Usage       *placement.Usage    `json:"usage,omitempty"`
}

// LeaderlessReport is what a replica knows that sees no leader.
type LeaderlessReport struct {
	Partition int    `json:"p"`
	Epoch     uint64 `json:"e"`
	meta.LogEnd

	Stalled time.Duration `json:"stalled,omitempty"` // how long it has waited for a takeover; 0 if it cannot take over
}

// GroupReport is a leader's view of its group.
type GroupReport struct {
	Partition int            `json:"p"`
	Epoch     uint64         `json:"e"`
	Term      uint64         `json:"t"`
	Config    uint64         `json:"c"`
	Servers   []ServerReport `json:"s"`
}

// ServerReport is a leader's view of one member of its group.
type ServerReport struct {
	Node       meta.NodeID `json:"n"`
	Generation uint64      `json:"g"`
	Voter      bool        `json:"v"`
	CaughtUp   bool        `json:"u"`
	Contact    bool        `json:"k"`
}

// ReportSoon is the interval between reports while a group that is led here is changing.
const ReportSoon = 100 * time.Millisecond

// RecoverableReport describes the log of one replica in an old WAL.
type RecoverableReport struct {
	Partition  int    `json:"p"`
	Generation uint64 `json:"g"`
	Term       uint64 `json:"t"`
	Index      uint64 `json:"i"` // 0 if the log cannot be read

	Withheld bool `json:"-"` // Index is 0 only for seedRetryDelay
}

// RoomReport is a node's room, and the sizes of the partitions that it leads.
type RoomReport struct {
	placement.Room
	placement.DiskRoom
	Pinned map[int]int64 `json:"pinned,omitempty"` // omits partitions without any
	Stored map[int]int64 `json:"stored,omitempty"` // likewise
	Floor  int64         `json:"floor,omitempty"`

	QuotaNeeds map[int]map[string]int64 `json:"quota_needs,omitempty"`
}

// TrafficReport is the part of a report that describes the requests of clients.
type TrafficReport struct {
	Counts    *meta.Traffic `json:"c,omitempty"`
	Disabled  bool          `json:"d,omitempty"`
	Streaming bool          `json:"s,omitempty"`
}
