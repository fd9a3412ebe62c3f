package host

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// Epoch is that of a partition, as far as it is known.
func (h *Host) Epoch(p int) uint64 {
	if t := h.Cluster.Topology(); p < len(t.Partitions) {
		return t.Partitions[p].Epoch
	}
	return 0
}

// AdoptSeed has the keyspace hash as all nodes of the cluster do, before it gets its
// first key. An error: how is not known yet, and a key would not be found again by
// those who look for it later.
func (h *Host) AdoptSeed() error {
	if h.seeded.Load() {
		return nil
	}
	h.seeding.Lock()
	defer h.seeding.Unlock()
	if h.seeded.Load() {
		return nil
	}
	seed := h.Cluster.Topology().HashSeed
	if seed == 0 {
		return errNoSeed
	}
	h.Keyspace.Reseed(seed)
	h.clusterNumber.Store(clusterNumberOf(seed))
	h.seeded.Store(true)
	return nil
}

var errNoSeed = errors.New("data arrived before this node had loaded the cluster metadata")

// ClusterNumber is the cluster in its marks.
func (h *Host) ClusterNumber() uint64 { return h.clusterNumber.Load() }

// clusterNumberOf is the cluster's number in its ledgers' epochs; its seed stays a secret.
func clusterNumberOf(seed uint64) uint64 {
	return xxhash.Sum64(append(binary.LittleEndian.AppendUint64(nil, seed), "epoch"...))
}

// Life tells apart lives of the cluster's partitions: it is another once one of them was rebuilt.
func (h *Host) Life() uint64 {
	sum := h.ClusterNumber()
	for _, p := range h.Cluster.Topology().Partitions {
		sum = (sum ^ p.Epoch) * 0x9e3779b97f4a7c15
	}
	return sum | 1
}

// EntryVersion is that of entries which all members know.
func (h *Host) EntryVersion() uint8 {
	v := h.Keyspace.Version()
	if v == protocol.LatestEntryVersion {
		return v
	}
	if supported := entryVersionAt(h.Cluster.Feature()); supported > v {
		h.Keyspace.SetVersion(supported)
		return supported
	}
	return v
}

// entryVersionAt returns the newest entry version that nodes of a feature level can apply.
func entryVersionAt(feature uint32) uint8 {
	switch {
	case feature >= meta.FeatureRelease6:
		return 3
	case feature >= meta.FeatureRelease2:
		return 2
	}
	return 1
}

// SeedStep separates the seeds of an entry's commands, and is part of the log format. It equals the step of
// command.Rand, so each command's sequence is that of the previous command without its first number.
const SeedStep = 0x9e3779b97f4a7c15

// NewSeed returns the seed of an independent sequence, for an entry or for a call outside the log.
func (h *Host) NewSeed() uint64 {
	r := command.NewRand(h.seed.Add(SeedStep))
	return r.Uint64()
}

// SameReplicas reports whether every node that stores partition p also stores the home.
func (h *Host) SameReplicas(home, p int) bool {
	parts := h.Cluster.Topology().Partitions
	return len(parts) == h.Layout().Count() && !slices.ContainsFunc(parts[p].Replicas, func(r cluster.Replica) bool {
		return !slices.ContainsFunc(parts[home].Replicas, func(other cluster.Replica) bool { return other.Node == r.Node })
	})
}

// Stores reports whether this node has a replica of the key's partition.
func (h *Host) Stores(key []byte) bool {
	return h.Up() && slices.ContainsFunc(h.Cluster.Topology().Partitions[h.Layout().Of(key)].Replicas,
		func(r cluster.Replica) bool { return r.Node == h.Cluster.ID() })
}

// MinAttempts is how often a transaction is tried despite its deadline. One attempt can spend the whole timeout
// waiting for locks.
const MinAttempts = 3

// Barrier is Cluster.Barrier with a timeout, after which done receives ErrNotLogged. The fewest attempts
// of a transaction add up to the request timeout.
func (h *Host) Barrier(p int, done func(error)) {
	var ended atomic.Bool
	late := time.AfterFunc(h.Timeout()/MinAttempts+time.Millisecond, func() {
		if !ended.Swap(true) {
			done(ErrNotLogged)
		}
	})
	h.Cluster.Barrier(p, func(err error) {
		if late.Stop(); !ended.Swap(true) {
			done(err)
		}
	})
}

// ConfirmLeader returns when a majority has confirmed that this node leads the partition: it
// has applied by then what was acknowledged before.
func (h *Host) ConfirmLeader(ctx context.Context, p int) error {
	confirmed := make(chan error, 1)
	h.Cluster.Barrier(p, func(err error) { confirmed <- err })
	select {
	case err := <-confirmed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// MayRetime reports whether all members can apply a retime entry, and have the time that it would set.
// A later leader that had not yet stepped would expire the shifted keys.
func (h *Host) MayRetime() bool {
	return h.Clock.Status().Settled && h.Supports(meta.FeatureRelease7)
}

// Kinds of messages between nodes.
const (
	CallBatches       = cluster.KindUser + iota // batches for partitions that the receiver leads
	CastCancel                                  // nobody waits any more for a blocking call
	CastMemory                                  // how many bytes the sender may still take
	CallTransact                                // a transaction or script
	CallWatch                                   // a guard is to be taken
	CallApplied                                 // how far are the partitions that you lead?
	CastDigest                                  // what a replica sums up to
	CastDiffers                                 // your replica is to be made anew
	CallVerify                                  // compare the replicas of a partition that you lead
	CastAccessSamples                           // what was read of late where the sender leads
	CallCount                                   // how many keys are in partitions that you lead?
	CallTx                                      // of a transaction over several partitions: wire/tx.go
	CastUsage                                   // a report of package budget; replaces CastMemory since meta.FeatureRelease6
	callReserve                                 // see reservations.go; since meta.FeatureRelease6
	CallInvalidating                            // see twophase_tags.go; since meta.FeatureRelease8
)

// Retain returns a message or a log entry that stays valid after its handler has returned.
func Retain(b []byte) []byte {
	if len(b) > cluster.RecycleLimit {
		return b
	}
	return bytes.Clone(b)
}

// LeaderPlacer is a Cluster that gathers the leaders of partitions that transactions use together.
// See cluster.Node for the methods.
type LeaderPlacer interface {
	NoteTransaction(partitions []int)
	Gather(partitions []int) bool
	AwaitGathered(p int)
	CanShareLeader(partitions []int) bool
	NoteCost(w cluster.Workload, partitions int, took time.Duration)
}

var _ LeaderPlacer = (*cluster.Node)(nil)
