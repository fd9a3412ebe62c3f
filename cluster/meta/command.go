package meta

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/cachedserver/cached/internal/layout"
)

// Command is one change of the metadata. Its encoding is a version byte and JSON,
// so that a field which an old program does not know does not hinder it; a kind
// that it does not know is never committed before all nodes know it
// (State.Feature).
type Command struct {
	Kind Kind `json:"kind"`

	// Fields that the kind uses; see the kinds.
	Birth      *Birth            `json:"birth,omitempty"`
	Node       *Node             `json:"node,omitempty"`
	ID         NodeID            `json:"id,omitempty"`
	Replaces   NodeID            `json:"replaces,omitempty"`
	Partition  int               `json:"partition,omitempty"`
	Epoch      uint64            `json:"epoch,omitempty"`
	Generation uint64            `json:"generation,omitempty"`
	From       Role              `json:"from,omitempty"` // the role that it has until then; Learner: whichever
	Role       Role              `json:"role,omitempty"`
	Config     uint64            `json:"config,omitempty"`
	Table      [][]NodeID        `json:"table,omitempty"`
	Names      map[string]string `json:"names,omitempty"`  // set
	Forget     []string          `json:"forget,omitempty"` // deleted
	Was        map[string]string `json:"was,omitempty"`    // what names must be set to for this to count; "": to nothing
	Why        string            `json:"why,omitempty"`
	LogEnds    []LogEnd          `json:"witnesses,omitempty"`
	Batch      []Command         `json:"batch,omitempty"`
	Secret     string            `json:"secret,omitempty"`
	Memory     int64             `json:"memory,omitempty"`
	Keep       int               `json:"keep,omitempty"`
	Discard    bool              `json:"discard,omitempty"`   // Recreate may destroy superseded replicas; since FeatureRelease6
	KeepsLog   bool              `json:"keeps_log,omitempty"` // of Stop; since FeatureRelease7
	Demote     bool              `json:"demote,omitempty"`    // SetRole to Expelling begins a demotion, since FeatureRelease7; FenceReplica keeps the replica, since FeatureRelease13
	Port       int               `json:"port,omitempty"`
	Period     time.Duration     `json:"period,omitempty"`
	Expired    map[NodeID]uint64 `json:"expired,omitempty"`   // the last renewals of expired leases
	Term       uint64            `json:"term,omitempty"`      // of the metadata leader that planned it; since FeatureRelease7
	Fallbacks  []Replica         `json:"fallbacks,omitempty"` // of the epoch that Recreate begins; since FeatureRelease7
	Anchors    []NodeID          `json:"anchors,omitempty"`
	Attempt    uint64            `json:"attempt,omitempty"`
	Rules      *layout.Rules     `json:"rules,omitempty"`
	History    History           `json:"history,omitzero"`
	Surplus    []int64           `json:"surplus,omitempty"`
	At         int64             `json:"at,omitempty"` // Unix ms; since FeatureRelease13
	Databases  []int             `json:"databases,omitempty"`
	Cache      bool              `json:"cache,omitempty"` // the command concerns the cache partitions; since FeatureRelease12
}

// Kind says what a command does.
type Kind string

// The kinds of commands, with the fields they use.
const (
	Born             Kind = "born"         // Birth: the cluster gets its identity
	Join             Kind = "join"         // Node: a member, or a newer incarnation of one
	CreatePartitions Kind = "found"        // Table: the partitions are made, empty
	SeedPartitions   Kind = "seed"         // ID, Generation (its incarnation): the partitions start from that node's imported data; since FeatureRelease6
	FinishImport     Kind = "imported"     // ID, Generation (its incarnation): clients may use the imported data; since FeatureRelease6
	Drain            Kind = "drain"        // ID: to be freed of leaders and replicas
	Undrain          Kind = "undrain"      // ID: may carry again
	Remove           Kind = "remove"       // ID: to be freed, then taken out of the table
	Silence          Kind = "silence"      // ID, Generation (its incarnation): not heard for too long
	Heard            Kind = "heard"        // ID: heard again
	GiveUp           Kind = "giveup"       // ID: an operator's word that this incarnation is dead
	Stop             Kind = "stop"         // ID, Generation (its incarnation): the node is shutting down; since FeatureRelease6
	Retire           Kind = "retire"       // ID, Generation, Keep: drain a stopped node if Keep active nodes remain; only up to 0.8.0
	Depart           Kind = "depart"       // ID, Generation: take an empty retired node out of the table; only up to 0.8.0
	PrepareStop      Kind = "preparestop"  // the whole cluster is about to be stopped; since FeatureRelease6
	CancelStop       Kind = "cancelstop"   // undoes PrepareStop; since FeatureRelease6
	Assign           Kind = "assign"       // Partition, Epoch, ID, Replaces: a learner, under the next generation
	SetRole          Kind = "role"         // Partition, ID, Generation, From, Role, Config
	Unassign         Kind = "unassign"     // Partition, ID, Generation, Config: the replica is out of its group
	Rebuild          Kind = "rebuild"      // Partition, ID, Generation: the replica lost its state; it gets a new generation
	Recreate         Kind = "anew"         // Partition, Epoch (the old), Table[0]: recreated, empty; Why, Witnesses. ID, Generation: from that replica's copy, which must be dead before FeatureRelease2
	FinishRecovery   Kind = "recovered"    // Partition, Epoch: its fallbacks are no longer needed; since FeatureRelease7
	SetNoRoom        Kind = "noroom"       // Partition, Epoch, ID (may be empty): see Partition.NoRoom; since FeatureRelease7
	PromoteSurvivor  Kind = "goon"         // Partition, Epoch, ID, Generation, Witnesses: the survivor of two goes on alone
	FenceReplica     Kind = "fencereplica" // Partition, ID, Generation: the other voters may continue without it; since FeatureRelease6
	RenewLease       Kind = "renewlease"   // ID, Generation (its incarnation), Period; since FeatureRelease6
	Reset            Kind = "reset"        // Partition, Epoch (the old), Table[0], Expired, Why: recreated empty without proof of death; since FeatureRelease6
	SetReplicas      Kind = "replicas"     // Generation: copies wanted
	SetSettings      Kind = "settings"     // Names, Forget, Was
	SetUsers         Kind = "users"        // Names, Forget, Was
	SetFunctions     Kind = "functions"    // Names, Forget, Was
	SetScripts       Kind = "scripts"      // Names, Forget, Was
	SetPrefixes      Kind = "prefixes"     // Names, Forget, Was; since FeaturePrefixes
	SetMirrors       Kind = "mirrors"      // Names, Forget, Was; since FeatureRelease4
	Fence            Kind = "fence"        // the cluster refuses writes; since FeatureRelease6
	Unfence          Kind = "unfence"      // it accepts them again; since FeatureRelease6
	ShareSecret      Kind = "sharesecret"  // Secret: the text of one that all nodes take over; since FeatureRelease2
	RotateSecret     Kind = "rotatesecret" // Secret: the text of the one that follows
	RequireSecret    Kind = "secret"       // Secret: all nodes know it, and connections prove it from now on; since FeatureRelease2
	SetSentinelPort  Kind = "sentinelport" // ID, Generation (its incarnation), Port; since FeatureRelease6
	SetMemory        Kind = "memory"       // ID, Generation (its incarnation), Memory; since FeatureRelease6
	Designate        Kind = "designate"    // ID, Generation (its incarnation), Epoch (the old): Sentinel clients are sent there; since FeatureRelease6
	SetAnchors       Kind = "anchors"      // Anchors: replaces State.Anchors; since FeatureRelease8
	BeginSplit       Kind = "beginsplit"   // Attempt (the next one), Cache; since FeatureRelease8
	AbortSplit       Kind = "abortsplit"   // Attempt, Cache; since FeatureRelease8
	CommitSplit      Kind = "split"        // Attempt, Cache, ID (the leader), LogEnds (of all sealed replicas), Anchors; since FeatureRelease8
	BeginColocation  Kind = "beginmove"    // Attempt (the next one), Rules (to add), Period (the timeout); since FeatureRelease9
	BeginRelease     Kind = "beginrelease" // as BeginColocation, but Rules replaces the present rules; since FeatureRelease10
	BeginSwitch      Kind = "beginswitch"  // as BeginColocation, but Databases change their kind; since FeatureRelease12
	AbortColocation  Kind = "abortmove"    // Attempt; since FeatureRelease9
	CommitColocation Kind = "colocate"     // Attempt; since FeatureRelease9
	SetHistory       Kind = "history"      // History; since FeatureRelease9
	SetSurplus       Kind = "surplus"      // Surplus: replaces State.Surplus; since FeatureRelease10
	NoteRecords      Kind = "records"      // Partition, Epoch, Databases: adds to Partition.RecordDatabases; since FeatureRelease13
	BeginCleanup     Kind = "begincleanup" // Attempt (State.CacheResets), Expired; since FeatureRelease13
	FinishCleanup    Kind = "cleaned"      // Attempt (State.CacheResets), Partition; since FeatureRelease13
	Many             Kind = "many"         // Batch: each as if it came alone
)

// Birth is the identity of a new cluster.
type Birth struct {
	ClusterID  string `json:"cluster_id"`
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	HashSeed   uint64 `json:"hash_seed"`
	Expect     int    `json:"expect"`
	Secret     string `json:"secret,omitempty"`      // that connections prove from the start, by ID
	SecretText string `json:"secret_text,omitempty"` // of the same, if the cluster made it itself
	Importer   NodeID `json:"importer,omitempty"`    // the node whose standalone data the cluster starts with
	Unsplit    bool   `json:"unsplit,omitempty"`     // the cluster starts with one partition, and has Partitions after a split

	Colocated *layout.Rules `json:"colocated,omitempty"`

	CacheDatabases []int `json:"cache_databases,omitempty"` // in ascending order
}

const commandFormat = 1

// Encode is the command as it stands in the log.
func (c *Command) Encode() []byte {
	b, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("internal error: cannot encode a cluster metadata change: %v", err)) // plain fields only
	}
	return append([]byte{commandFormat}, b...)
}

// Decode reads a command of the log.
func Decode(b []byte) (Command, error) {
	var c Command
	if len(b) == 0 || b[0] != commandFormat {
		return c, fmt.Errorf("cannot decode a cluster metadata change: it is not in format version %d", commandFormat)
	}
	if err := json.Unmarshal(b[1:], &c); err != nil {
		return c, fmt.Errorf("cannot decode a cluster metadata change: %w", err)
	}
	return c, nil
}
