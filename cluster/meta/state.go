// Package meta is the metadata of a cluster as a pure state machine: who is a
// member, which node carries which partition, the settings, users and functions
// that all nodes share. Commands come through the meta group's log; Apply turns
// a state and a command into the next state, the same on every node, and looks
// at no clock. Package placement reads a state and what is observed, and
// names the next safe steps. Committing commands and executing steps is left to
// package cluster.
//
// # Design
//
// A pure state machine: Apply(state, command) -> next state, no clock, no I/O, no order of maps; a
// state never changes, so that readers hold one as long as they like.
//
//   - Commands are a format byte and JSON: rare, small, readable in a dump. New kinds: see "Versions"
//     in ../DESIGN.md.
//   - Refusals are part of the log: a command that was made for a state that is no more (ErrStale)
//     or would break an invariant (ErrRefused) changes nothing, on every node alike. So planners
//     may be wrong, old or two at once.
//   - Proof of death: a replica is dead when its node's lineage is another than the replica's,
//     when an operator gave the node up, or when its own node said that its state is gone. Silence
//     proves nothing.
//   - Roles tell which replicas surely vote, surely do not, or may: see ../DESIGN.md.
//     Partition.Config is the newest group configuration that a step was based on; reports of
//     older ones are ignored.
//   - Why not derive membership from the groups alone? Because a group that lost its majority
//     cannot be asked.
//   - Price: two more commits for each move than a table that follows the groups; they are
//     batched.
package meta

import (
	"maps"
	"slices"
)

// NodeID names a node for as long as its dir lives. It is never an address.
type NodeID = string

// Role is what a replica is in its partition's group.
type Role uint8

// The roles of a replica, in the order of its life. The table is committed
// before a vote is given and before one is taken, so that it always tells which
// replicas surely vote, surely do not, or may.
const (
	Learner   Role = iota // is being filled; surely does not vote
	Promoting             // caught up; may vote by now
	Voter                 // surely votes
	Leaving               // surely votes; a substitute is on its way
	Expelling             // to be taken out of the group; may vote still
)

// String names the role as tables show it.
func (r Role) String() string {
	return [...]string{"learner", "promoting", "voter", "leaving", "expelling"}[min(r, Expelling)]
}

// NodeState is what the cluster means to do with a node.
type NodeState uint8

// The states of a node.
const (
	Active   NodeState = iota // may carry replicas
	Draining                  // stays a member, is freed of leaders and replicas
	Removed                   // was told to go; its incarnation is dead by decree
)

// String names the state as tables show it.
func (s NodeState) String() string {
	return [...]string{"active", "draining", "removed"}[s%3]
}

// Node is one member.
type Node struct {
	ID          NodeID    `json:"id"`
	Incarnation uint64    `json:"incarnation"` // random, minted at each start; another one proves the older dead
	Lineage     uint64    `json:"lineage"`     // of its partitions' data: the incarnation in which they were last empty
	Disk        string    `json:"disk"`        // identity of its dir, which its meta replica lives in
	Host        string    `json:"host"`
	Port        int       `json:"port"`
	ClusterPort int       `json:"cluster_port"`
	BusPort     int       `json:"bus_port"`
	HTTPPort    int       `json:"http_port"`
	Zone        string    `json:"zone"`
	Version     uint32    `json:"version"` // of the cluster protocol that it speaks
	Release     string    `json:"release"` // of the program, for people
	State       NodeState `json:"state"`
	Silent      bool      `json:"silent"`                 // unheard for longer than dead-after: its replicas are replaced, until it is heard again
	Remove      bool      `json:"remove"`                 // leaves the table once it carries nothing
	Stopped     bool      `json:"stopped,omitempty"`      // this incarnation is shutting down, or has shut down cleanly
	KeepsLog    bool      `json:"keeps_log,omitempty"`    // it is Stopped, and can resume its replicas from a WAL; since FeatureRelease7
	Retired     bool      `json:"retired,omitempty"`      // Draining because of Retire; a restart makes it Active again
	FullStop    bool      `json:"full_stop,omitempty"`    // this incarnation will be stopped with the whole cluster
	TakesSecret bool      `json:"takes_secret,omitempty"` // it uses the secret that the metadata has
	Secret      string    `json:"secret,omitempty"`       // which cluster secret it knows, by ID; "": none
	Number      int       `json:"number,omitempty"`       // unique among the members, new for each incarnation; 0 before FeatureRelease6

	ReplicaPort  int `json:"replica_port,omitempty"`  // 0 before FeatureRelease7
	TLSPort      int `json:"tls_port,omitempty"`      // 0 before FeatureRelease8
	SentinelPort int `json:"sentinel_port,omitempty"` // set while this incarnation is ready for Sentinel clients

	Memory int64 `json:"memory,omitempty"` // usable bytes, which weight the placement; 0 before FeatureRelease6
	Lease  Lease `json:"lease,omitzero"`   // of this incarnation

	Volume string `json:"volume,omitempty"` // equal for nodes with a WAL on the same file system; "" before FeatureRelease12
}

// Replica is one copy of a partition.
type Replica struct {
	Node       NodeID `json:"node"`
	Lineage    uint64 `json:"lineage"`    // the node's when the replica was assigned; another one proves it dead
	Generation uint64 `json:"generation"` // counts the assignments; never the same twice
	Role       Role   `json:"role"`
	Cache      bool   `json:"cache,omitempty"` // it has no disk, so Lineage is its node's incarnation

	// Kept marks a fenced replica that stays as a learner, until it is promoted again. Since FeatureRelease13.
	Kept bool `json:"kept,omitempty"`
}

// Partition is where one partition lives.
type Partition struct {
	Epoch          uint64    `json:"epoch"`           // grows when the partition is recreated, empty; 0: not made yet
	Config         uint64    `json:"config"`          // index of the newest configuration of its group that a step was based on
	Sole           uint64    `json:"sole"`            // generation of the survivor that goes on alone, until another votes
	Founders       []Replica `json:"founders"`        // of this epoch: its group's first configuration
	SeedGeneration uint64    `json:"relic,omitempty"` // generation of the earlier replica from whose copy the founder begins; 0: it is empty
	Replicas       []Replica `json:"replicas"`
	Cache          bool      `json:"cache,omitempty"` // it holds the cache databases; since FeatureRelease12

	// Fallbacks are replicas of earlier epochs whose logs are still on disk, the most complete first. They are
	// listed until a recovery has finished, so that it can be repeated. Since FeatureRelease7.
	Fallbacks []Replica `json:"fallbacks,omitempty"`

	Fenced uint64 `json:"fenced,omitempty"` // generation of the replica that is being removed without its consent, or 0

	// Since FeatureRelease7.
	Demoting uint64 `json:"demoting,omitempty"` // generation of the Expelling replica that will stay as a learner, or 0
	NoRoom   NodeID `json:"no_room,omitempty"`  // the node that should get a replica but has no room for it

	// These fields belong to cache partitions; see cache_reset.go. Since FeatureRelease13.
	RecordDatabases []int `json:"record_databases,omitempty"` // those that have had a tag set or counter in this epoch
	RecordsKnown    bool  `json:"records_known,omitempty"`    // otherwise any database may have had one
	ResetAt         int64 `json:"reset_at,omitempty"`         // Unix ms; when the partition last lost its keys, or 0
}

// State is the metadata at one index of the meta group's log. It is never
// changed: Apply makes the next one, sharing what stays.
type State struct {
	Format     int          `json:"format"`
	ClusterID  string       `json:"cluster_id"` // random, minted at birth; "" before
	Name       string       `json:"name"`
	Replicas   int          `json:"replicas"`
	HashSeed   uint64       `json:"hash_seed"`                    // secret; of the key hash, equal on all nodes
	Version    uint64       `json:"version"`                      // counts the commands that changed anything
	Generation uint64       `json:"generation"`                   // the last one given
	Feature    uint32       `json:"feature"`                      // the protocol version that all nodes speak; never falls
	Expect     int          `json:"expect"`                       // nodes to wait for before partitions are first made
	FormerText string       `json:"former_secret_text,omitempty"` // the one before, while nodes change over; "": none
	SecretText string       `json:"secret_text,omitempty"`        // the secret that the cluster made itself; not to be shown. "": none
	Secret     string       `json:"secret,omitempty"`             // which cluster secret all connections prove, by ID; "": they need not
	Partitions []*Partition `json:"partitions"`                   // by number, which may have a gap; see All
	Import     *Import      `json:"import,omitempty"`             // nil if the cluster started empty
	LastNumber int          `json:"last_number,omitempty"`        // the most recently assigned Node.Number
	Designated Designation  `json:"designated,omitzero"`
	Resets     int          `json:"resets,omitempty"` // how many times a partition was reset
	Fenced     bool         `json:"fenced,omitempty"` // the cluster refuses writes to keys and libraries

	// CacheResets counts the commands that have emptied cache partitions after a failure. Since FeatureRelease12.
	CacheResets int `json:"cache_resets,omitempty"`

	// Split is nil if the partition count is fixed. Since FeatureRelease8.
	Split *Split `json:"split,omitempty"`
	// Cache is zero until the cluster has a cache database. Since FeatureRelease12.
	Cache Cache `json:"cache,omitzero"`
	// History is kept until both kinds have split. Since FeatureRelease9.
	History History `json:"history,omitzero"`
	// SplitAbove is the number of members when Replicas was last lowered before the split. Only further nodes cause
	// an automatic split. Since FeatureRelease9.
	SplitAbove int `json:"split_above,omitempty"`
	// Colocation is zero until the first rule. Since FeatureRelease9.
	Colocation Colocation `json:"colocation,omitzero"`

	// Surplus has the bytes by which each partition exceeds a typical one, as far as the placement allows for them. It
	// is nil if the partitions count as equal. Since FeatureRelease10.
	Surplus []int64 `json:"surplus,omitempty"`

	// DurableBytes is the size of the only durable partition, as far as the placement of a split cache allows for it.
	// SetMemory with Command.Cache sets it. Since FeatureRelease12.
	DurableBytes int64 `json:"durable_bytes,omitempty"`

	// Anchors is indexed by partition, or nil if no leaders are gathered; see Anchor. Since FeatureRelease8.
	Anchors []NodeID `json:"anchors,omitempty"`

	Nodes     map[NodeID]*Node  `json:"nodes"`
	Gone      map[NodeID]uint64 `json:"gone"`      // incarnations of nodes taken out of the table
	Settings  map[string]string `json:"settings"`  // CONFIG SET, cluster-wide
	Users     map[string]string `json:"users"`     // name -> ACL rules
	Functions map[string]string `json:"functions"` // library -> code
	Scripts   map[string]string `json:"scripts"`   // SHA1 -> text; nil: none yet
	Prefixes  map[string]string `json:"prefixes"`  // prefix of keys -> what was said of it last; nil: nothing yet
	Mirrors   map[string]string `json:"mirrors"`   // name -> which keys go to which other cluster, with its password: not to be shown; nil: none yet
	Lost      []Loss            `json:"lost"`      // partitions recreated, newest last
}

// Loss tells of a partition that was recreated, empty or from what was left, since a majority of its
// replicas was proven dead or it was reset.
type Loss struct {
	Partition int    `json:"partition"`
	Epoch     uint64 `json:"epoch"`          // the new one
	From      NodeID `json:"from,omitempty"` // whose copy it goes on from; "": it is empty
	Why       string `json:"why"`

	Reset []uint64 `json:"reset,omitempty"` // the generations of the discarded replicas, if the partition was reset
}

// New returns the state before a cluster's birth.
func New() *State {
	return &State{
		Format: snapshotFormat,
		Nodes:  map[NodeID]*Node{}, Gone: map[NodeID]uint64{}, Settings: map[string]string{},
		Users: map[string]string{}, Functions: map[string]string{},
	}
}

// Born says whether the cluster has an identity yet.
func (s *State) Born() bool { return s.ClusterID != "" }

// NodeIDs returns the members in order.
func (s *State) NodeIDs() []NodeID { return slices.Sorted(maps.Keys(s.Nodes)) }

// Partition returns partition p, or an empty one if s precedes the split that creates it.
func (s *State) Partition(p int) *Partition {
	if p >= len(s.Partitions) {
		return &Partition{}
	}
	return s.Partitions[p]
}

// Carries counts the replicas of any role on a node.
func (s *State) Carries(id NodeID) int {
	n := 0
	for _, p := range s.Partitions {
		if p.Find(id) != nil {
			n++
		}
	}
	return n
}

// Find returns the node's replica of the partition, or nil.
func (p *Partition) Find(id NodeID) *Replica {
	for i := range p.Replicas {
		if p.Replicas[i].Node == id {
			return &p.Replicas[i]
		}
	}
	return nil
}

// Dead says whether the replica is proven dead: its node has come back as a
// newer incarnation whose data began empty, or an operator gave it up.
func (s *State) Dead(r *Replica) bool {
	n := s.Nodes[r.Node]
	if n == nil || n.State == Removed {
		return true
	}
	return n.LineageOf(r.Cache) != r.Lineage
}

const snapshotFormat = 1

// FeaturePrefixes is the protocol version (State.Feature) since which the metadata holds what
// is said of prefixes, and they have quotas and policies.
const FeaturePrefixes = 2

// FeatureRelease2 is the protocol version of the second release: all that it added to the
// log, to calls between nodes and to snapshots is used only from this version on.
const FeatureRelease2 = FeaturePrefixes + 1

// FeatureRedis8 is the protocol version since which nodes know commands and options that Redis and
// Valkey have brought since 7.2.
const FeatureRedis8 = FeatureRelease2 + 1

// FeatureRelease3 is the protocol version of the third release: commands and options that came
// with it, and all that it added to the log, to calls between nodes and to snapshots.
const FeatureRelease3 = FeatureRedis8 + 1

// FeatureRelease4 is the protocol version of the fourth release, which has mirrors.
const FeatureRelease4 = FeatureRelease3 + 1

// FeatureRelease5 is the protocol version of the fifth release, whose replicas all run plain transactions and blocking pops.
const FeatureRelease5 = FeatureRelease4 + 1

// FeatureRelease6 is the protocol version of the sixth release, whose leaders coordinate evictions and prefix quotas.
const FeatureRelease6 = FeatureRelease5 + 1

// FeatureRelease7 is the protocol version of cached 0.4.0, whose nodes agree on the time and report their health.
const FeatureRelease7 = FeatureRelease6 + 1

// FeatureRelease8 is the protocol version of cached 0.5.0, whose metadata records where leaders are gathered.
const FeatureRelease8 = FeatureRelease7 + 1

// FeatureRelease9 is the protocol version of cached 0.6.0, whose replicas keep a reply until it is collected.
const FeatureRelease9 = FeatureRelease8 + 1

// FeatureRelease10 is the protocol version of cached 0.7.0, whose nodes report the floors under their data.
const FeatureRelease10 = FeatureRelease9 + 1

// FeatureRelease11 is the protocol version of cached 0.8.0.
const FeatureRelease11 = FeatureRelease10 + 1

// FeatureRelease12 is the protocol version of cached 0.9.0.
const FeatureRelease12 = FeatureRelease11 + 1

// FeatureRelease13 is the protocol version since which a fenced cache replica is kept, and a cache partition restarts alone.
const FeatureRelease13 = FeatureRelease12 + 1

// A running node works with the nodes, tools and mirrors of the previous release, and with no older ones. The earlier
// protocol versions remain only because Apply replays stored logs.
const (
	OldestProtocol = FeatureRelease11
	OldestRelease  = "0.8.0"
)

// Outdated reports whether a member last ran a release before OldestRelease. No partition is opened until all
// members have returned with a newer release, or have been removed.
func (s *State) Outdated() bool { return s.Feature < OldestProtocol }
