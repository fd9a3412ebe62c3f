package status

import (
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/internal/workload"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// Account is what a node says of itself when it is asked how it stands. Whoever
// is asked for a Status asks all members for theirs.
type Account struct {
	Ready      bool                      `json:"ready"`
	Why        string                    `json:"why"`
	Vitals     wire.Vitals               `json:"vitals"`
	Memory     int64                     `json:"usable_memory,omitempty"`
	Uptime     int64                     `json:"uptime"`    // s
	ClockOff   int64                     `json:"clock_off"` // ns
	Durable    bool                      `json:"durable"`
	Lineage    uint64                    `json:"lineage,omitempty"`
	Fault      string                    `json:"disk_fault,omitempty"`
	Disk       health.Space              `json:"disk,omitzero"`
	Health     HealthStatus              `json:"health,omitzero"`
	LogBytes   int64                     `json:"log_bytes"`
	LogBound   int64                     `json:"log_bound"`
	Elections  uint64                    `json:"elections"`
	MetaTerm   uint64                    `json:"meta_term"`
	MetaIndex  uint64                    `json:"meta_index"`
	Led        []GroupAccount            `json:"led"`
	Copies     []ReplicaAccount          `json:"copies,omitempty"`     // of partitions without a leader
	LogEnds    []wire.LeaderlessReport   `json:"log_ends,omitempty"`   // of replicas without a leader
	Unreadable []int                     `json:"unreadable,omitempty"` // partitions whose old WAL cannot be read
	Withheld   []int                     `json:"withheld,omitempty"`   // partitions whose recovery from an old WAL the disk has refused
	Voters     []meta.NodeID             `json:"voters,omitempty"`     // of the meta group, by its leader
	Learners   []meta.NodeID             `json:"learners,omitempty"`
	Preferred  map[int]meta.NodeID       `json:"preferred,omitempty"` // see control.Controller.PreferredLeaders
	Costly     []workload.CostlyWorkload `json:"costly,omitempty"`

	Room    wire.RoomReport `json:"room,omitzero"`
	Joining bool            `json:"joining,omitempty"` // it has not applied its own join yet

	Rates meta.Mix    `json:"rates,omitzero"`
	Split SplitStatus `json:"split,omitzero"` // see control.Controller.SplitStatus

	CacheRates meta.Mix    `json:"cache_rates,omitzero"`
	CacheSplit SplitStatus `json:"cache_split,omitzero"`

	History meta.History `json:"history,omitzero"`

	Received uint64 `json:"received,omitempty"` // bytes of snapshots since the node started

	Misannounced map[meta.NodeID]Misannounced `json:"misannounced,omitempty"`

	Clock  clock.Condition       `json:"clock,omitempty"`
	Future map[int]time.Duration `json:"future,omitempty"` // by partition, how far its time is ahead

	Unanswered bool            `json:"unanswered,omitempty"` // see watch.Watcher.LacksReplies
	Overload   overload.Source `json:"overload,omitempty"`
}

// GroupAccount is what a leader says of its partition.
type GroupAccount struct {
	Partition int           `json:"p"`
	Epoch     uint64        `json:"e"`
	Term      uint64        `json:"t"`
	Index     uint64        `json:"i"`
	Bytes     int64         `json:"b"`
	Keys      int64         `json:"k"`
	Evicted   int64         `json:"v"`
	Others    []PeerAccount `json:"o"`
}

// PeerAccount is what a leader reports about one follower.
type PeerAccount struct {
	Generation uint64 `json:"g"`
	Lag        uint64 `json:"l"`
	CaughtUp   bool   `json:"c"`
	Filling    bool   `json:"f"`
	Filled     int64  `json:"b"`
	Waits      bool   `json:"w"`
}

// CopyStatus is a copy of a partition that has no leader, as its node tells of it: what the
// partition would go on from if the others are lost for good.
type CopyStatus struct {
	Node  meta.NodeID `json:"node"`
	Term  uint64      `json:"term"` // with Index: the end of its log
	Index uint64      `json:"index"`
	Keys  int64       `json:"keys"` // -1: not known, since it is read only when the partition goes on from it
	Age   int64       `json:"age_seconds"`
}

// ReplicaAccount is what a node says of one.
type ReplicaAccount struct {
	Partition int    `json:"p"`
	Epoch     uint64 `json:"e"`
	CopyStatus
}

func (c *CopyStatus) better(than *CopyStatus) bool {
	return than == nil || c.Term > than.Term || c.Term == than.Term && c.Index > than.Index
}
