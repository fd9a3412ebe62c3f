package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/boottime"
)

// ServerID names one life of one replica (nodeID#incarnation.generation); it is
// its address too. A replica that lost its state comes back under another.
type ServerID string

// node returns the ID of the replica's node, for use in messages.
func (id ServerID) node() string {
	node, _, _ := strings.CutLast(string(id), "#")
	return node
}

// Server is a replica in a configuration.
type Server struct {
	ID    ServerID
	Voter bool // false: a learner, which has the log and no vote
}

// Machine is the state that the group replicates. Its methods are never called
// at the same time, but a Snapshot is read while they go on.
type Machine interface {
	// Apply changes the state by a committed entry. Data stays as it is for ever and must not be changed.
	Apply(index, term uint64, data []byte)
	// Snapshot marks the state after the last Apply, quickly.
	Snapshot() (Snapshot, error)
	// Restore replaces the state by what a Snapshot wrote. After an error the replica is broken.
	Restore(r io.Reader) error
}

// Snapshot is a marked state, written while Apply goes on.
type Snapshot interface {
	WriteTo(w io.Writer) (int64, error)
	Close()
}

// Events tell what happens to a replica. Nil ones are left out. All must be
// quick and must not call back into methods of Group that wait.
type Events struct {
	// Lead tells leadership gained, when the term's first entry and all before it
	// were applied here, and lost. The calls alternate, never overlap, and a gain comes between two Applies.
	Lead func(term uint64, leads bool)
	// Elected precedes a gain of leadership that the previous leader did not hand over.
	Elected func()
	// Deposed reports that another replica has replaced this one as the leader, without a transfer.
	Deposed func()
	// Transferring precedes a leadership transfer. The lease is suspended, but proposals are still accepted. Unlike the
	// other events, it may block until its context ends.
	Transferring func(context.Context)
	// Room tells, after Propose has returned ErrBusy, that it takes entries again. It is not
	// told when leadership ends meanwhile, and may be told in vain.
	Room func()
	// Leader tells who leads as this replica sees it; "" is unknown.
	Leader func(id ServerID, term uint64)
	// Members tells a committed configuration that was applied here.
	Members func(Configuration)
	// Stored reports each entry of the machine that this replica adds to its log, before the entry is
	// acknowledged. A group grants read leases only if it is set.
	Stored func(index uint64, data []byte)
	// Broken tells, once, that the replica must be rebuilt under a new identity. It answers nobody any more.
	Broken func(error)
}

// Configuration is a committed set of servers.
type Configuration struct {
	Index   uint64 // of its entry; the prevIndex of a step
	Servers []Server
}

// Timings are the group's times. They must be the same on all nodes.
type Timings struct {
	Heartbeat time.Duration // 500 ms: a leader that no majority answers for so long steps down; followers wait a quarter longer
	Election  time.Duration // Heartbeat: a candidate waits so long before it asks again
	Lease     time.Duration // Heartbeat*3/5: reads are served so long after the sending of a heartbeat that a quorum answered
	VoteLease time.Duration // Heartbeat*9/10: who answered a heartbeat votes for nobody else so long; at least Lease*5/4
	Commit    time.Duration // 1 s: Raft's CommitTimeout; Raft tries a failed append again after so long
}

// Options tell Open what to run.
type Options struct {
	ID        uint64 // the meta group is 0, partition p is p+1
	Local     ServerID
	Epoch     uint64 // of the group's birth; frames of another are dropped by the transport
	Transport raft.Transport
	Machine   Machine
	Events    Events
	Budget    *Budget // shared by all groups of the node; nil: one of its own, DefaultBudget
	Disk      *Disk   // nil: the group lives in memory
	SpillDir  string  // where a group in memory keeps the log that a resync needs; "" keeps it in memory
	// Founders are the voters of a fresh group, the same list on all of them; it
	// is ignored where the log is not empty. Empty: the replica waits to be added.
	Founders []ServerID
	Seed     *Seed               // a fresh group begins with what the machine holds, and writes a missing snapshot in the background; nil: empty
	Resume   *Suspended          // the state in which the replica stopped, with the machine already restored; may be nil
	Strict   bool                // clocks are never trusted: LeaseHolds is false
	Permit   func() bool         // while it returns false, the replica neither leads nor communicates; nil permits always
	Avoid    func(ServerID) bool // reports that a follower is unhealthy and must not be a quorum follower; may be nil
	Slow     func(ServerID) bool // reports that an avoided follower still has symptoms; may be nil
	Timings  Timings
	Logger   *slog.Logger
	Now      func() time.Duration // nil: boottime.Now; tests may stop it
}

// Disk is where a durable group keeps itself; package wal makes one.
type Disk struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// SnapshotBytes is how much the log grows at least before a snapshot is
	// written and the log cut; 16 MiB.
	SnapshotBytes int64
}

func (o Options) withDefaults() Options {
	o.Timings = o.Timings.withDefaults()
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = boottime.Now
	}
	if o.Disk != nil && o.Disk.SnapshotBytes == 0 {
		disk := *o.Disk
		disk.SnapshotBytes = 16 << 20
		o.Disk = &disk
	}
	if o.Budget == nil {
		o.Budget = NewBudget(DefaultBudget)
	}
	return o
}

func (t Timings) withDefaults() Timings {
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	set(&t.Heartbeat, 500*time.Millisecond)
	set(&t.Election, t.Heartbeat)
	set(&t.Lease, t.Heartbeat*3/5)
	set(&t.VoteLease, max(t.Heartbeat*9/10, t.Lease*5/4))
	set(&t.Commit, time.Second)
	return t
}

// Validate reports all faults at once.
func (t Timings) Validate() error {
	t = t.withDefaults()
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf("invalid Raft timeouts: "+format, args...))
		}
	}
	fault(t.Heartbeat < 10*time.Millisecond, "heartbeat timeout %s is below 10ms", t.Heartbeat)
	fault(t.Election < t.Heartbeat, "election timeout %s is below the heartbeat timeout %s", t.Election, t.Heartbeat)
	fault(t.VoteLease > t.Heartbeat, "followers refuse to vote for %s after hearing from a leader; this period must not be longer than the heartbeat timeout (%s)", t.VoteLease, t.Heartbeat)
	fault(t.Lease*5/4 > t.VoteLease, "leader lease %s is too long. Followers refuse to vote for %s after hearing from a leader. To allow for clock drift, the lease must be at most 4/5 of that period", t.Lease, t.VoteLease)
	return errors.Join(faults...)
}

func (o Options) validate() error {
	switch {
	case o.Local == "":
		return errors.New("internal error: the replica has no Raft server ID")
	case o.Transport == nil:
		return errors.New("internal error: the replica has no Raft transport")
	case o.Machine == nil:
		return errors.New("internal error: the replica has no state machine")
	}
	return o.Timings.Validate()
}
