package meta

import (
	"errors"
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
)

// What a refused command says, for errors.Is.
var (
	// ErrStale: the command was meant for a state that is no more.
	ErrStale = errors.New("the cluster state changed after the request was made")
	// ErrNoNode: no such member.
	ErrNoNode = errors.New("no such node")
	// ErrOlder: a newer incarnation of the node is known.
	ErrOlder = errors.New("the node that sent the request has since been restarted or removed")
	// ErrRefused: the command would break an invariant.
	ErrRefused = errors.New("request refused")
)

// Apply returns the state after cmd. An error means that nothing changed, for
// the reason it gives; it is the same on every node.
func Apply(s *State, cmd Command) (*State, error) {
	if cmd.Kind == Many {
		return applyMany(s, cmd.Batch)
	}
	next := s.copy()
	if err := next.apply(&cmd); err != nil {
		return s, err
	}
	next.settle()
	next.cancelOrphanedImport()
	next.abortDisturbedAttempt(s)
	next.numberNodes()
	next.Version++
	return next, nil
}

func applyMany(s *State, batch []Command) (*State, error) {
	var errs []error
	for _, c := range batch {
		next, err := Apply(s, c)
		s = next
		errs = append(errs, err)
	}
	return s, errtext.Join(errs...)
}

// copy is a state whose top can be changed; what lies deeper is copied when it changes.
func (s *State) copy() *State {
	next := *s
	next.Partitions = slices.Clone(s.Partitions)
	next.Nodes = maps.Clone(s.Nodes)
	next.Gone = maps.Clone(s.Gone)
	return &next
}

func (s *State) apply(c *Command) error {
	if !s.Born() && c.Kind != Born {
		return errtext.Reword(ErrStale, "the cluster has not been created yet")
	}
	switch c.Kind {
	case Born:
		return s.born(c.Birth)
	case Join:
		return s.join(c.Node)
	case SeedPartitions:
		return s.seedPartitions(c)
	case FinishImport:
		return s.finishImport(c)
	case CreatePartitions:
		return s.found(c.Table)
	case Drain, Undrain, Remove, GiveUp, Heard:
		return s.setNode(c.ID, c.Kind)
	case Silence:
		if n := s.Nodes[c.ID]; n == nil || n.Incarnation != c.Generation {
			return errtext.Reword(ErrStale, "node %s has been restarted or removed", c.ID)
		}
		return s.setNode(c.ID, c.Kind)
	case Stop, Retire, Depart:
		return s.applyShutdown(c)
	case PrepareStop, CancelStop:
		return s.markFullStop(c.Kind == PrepareStop)
	case SetSentinelPort, Designate:
		return s.applySentinel(c)
	case SetAnchors:
		return s.setAnchors(c.Anchors)
	case BeginSplit, AbortSplit, CommitSplit:
		return s.applySplit(c)
	case BeginColocation, BeginRelease, BeginSwitch, AbortColocation, CommitColocation:
		return s.applyColocation(c)
	case SetHistory:
		return s.setHistory(c.History)
	case SetSurplus:
		return s.setSurplus(c.Surplus)
	case SetMemory:
		return s.setMemory(c)
	case Assign:
		return s.assign(c)
	case SetRole:
		return s.setRole(c)
	case Unassign:
		return s.unassign(c)
	case Rebuild:
		return s.rebuild(c)
	case Recreate:
		return s.recreate(c)
	case FinishRecovery:
		return s.finishRecovery(c)
	case SetNoRoom:
		return s.setNoRoom(c)
	case PromoteSurvivor:
		return s.promoteSurvivor(c)
	case FenceReplica:
		return s.fenceReplica(c)
	case RenewLease:
		return s.renewLease(c)
	case Reset:
		return s.reset(c)
	case NoteRecords:
		return s.noteRecords(c)
	case BeginCleanup, FinishCleanup:
		return s.applyCleanup(c)
	case SetReplicas:
		return s.setReplicas(c.Generation)
	case SetSettings:
		return edit(&s.Settings, c)
	case SetUsers:
		return edit(&s.Users, c)
	case SetFunctions:
		return edit(&s.Functions, c)
	case SetScripts:
		return edit(&s.Scripts, c)
	case SetPrefixes:
		if s.Feature < FeaturePrefixes {
			return errtext.Reword(ErrRefused, "some nodes do not support prefix rules; upgrade all nodes first")
		}
		return edit(&s.Prefixes, c)
	case SetMirrors:
		if s.Feature < FeatureRelease4 {
			return errtext.Reword(ErrRefused, "some nodes do not support mirrors; upgrade all nodes first")
		}
		return edit(&s.Mirrors, c)
	case Fence, Unfence:
		if s.Feature < FeatureRelease6 {
			return errtext.Reword(ErrRefused, "some nodes do not support FEED FENCE; upgrade all nodes first")
		}
		s.Fenced = c.Kind == Fence
		return nil
	case ShareSecret:
		if !s.WantsSecret() {
			return errtext.Reword(ErrStale, "the cluster no longer needs an automatically generated secret")
		}
		s.SecretText = c.Secret
		return nil
	case RotateSecret:
		switch {
		case s.SecretText == "":
			return errtext.Reword(ErrRefused, "this command rotates only a secret that the cluster generated itself. If you use cluster-secret, change it on each node. If you use tls-cluster, replace the certificates")
		case s.FormerText != "":
			return errtext.Reword(ErrRefused, "a secret rotation is already in progress; wait for it to finish")
		}
		s.SecretText, s.FormerText = c.Secret, s.SecretText
		return nil
	case RequireSecret:
		if c.Secret == "" || s.CommonSecret() != c.Secret {
			return errtext.Reword(ErrStale, "cannot require authentication between nodes until all nodes have the same cluster secret")
		}
		s.Secret, s.FormerText = c.Secret, ""
		return nil
	}
	return errtext.Reword(ErrRefused, "this node's release does not support the cluster operation %q; upgrade this node", c.Kind)
}

// Bounds of what a command may bring.
const (
	MaxPartitions = 4096
	MaxReplicas   = 7
)

func (s *State) born(b *Birth) error {
	switch {
	case s.Born():
		return errtext.Reword(ErrStale, "the cluster has already been created (id %s)", s.ClusterID)
	case b == nil || b.ClusterID == "" || b.Partitions < 1 || b.Partitions > MaxPartitions ||
		b.Replicas < 1 || b.Replicas > MaxReplicas || b.Expect < 0:
		return errtext.Reword(ErrRefused, "cannot create the cluster: its ID, partition count, replica count or expected node count is invalid")
	}
	s.ClusterID, s.Name, s.Replicas, s.HashSeed, s.Expect = b.ClusterID, b.Name, b.Replicas, b.HashSeed, b.Expect
	s.Secret, s.SecretText = b.Secret, b.SecretText
	if b.Importer != "" {
		s.Import = &Import{Node: b.Importer}
	}
	s.Partitions = make([]*Partition, b.Partitions)
	if b.Unsplit {
		s.Partitions, s.Split, s.Feature = s.Partitions[:1], &Split{}, FeatureRelease8
	}
	if b.Colocated != nil {
		s.Colocation, s.Feature = Colocation{Rules: b.Colocated, Version: 1, Decided: 1}, FeatureRelease9
	}
	for p := range s.Partitions {
		s.Partitions[p] = &Partition{}
	}
	if len(b.CacheDatabases) > 0 {
		s.Feature = FeatureRelease12
		s.setCacheDatabases(b.CacheDatabases)
	}
	return nil
}

// Admits returns the error with which Join of a node would be refused.
func (s *State) Admits(n *Node) error {
	if n == nil || n.ID == "" || n.Incarnation == 0 || n.Lineage == 0 {
		return errtext.Reword(ErrRefused, "internal error: the node's identity in the join request is incomplete")
	}
	if n.Version < s.Feature {
		return errtext.Reword(ErrRefused, "node %s supports protocol version %d, but the cluster requires %d; upgrade that node",
			n.ID, n.Version, s.Feature)
	}
	if gone, was := s.Gone[n.ID]; was && n.Incarnation <= gone {
		return errtext.Reword(ErrOlder, "node %s was removed from the cluster. Stop it, or restart it to rejoin", n.ID)
	}
	if old := s.Nodes[n.ID]; old != nil && n.Incarnation < old.Incarnation {
		return errtext.Reword(ErrOlder, "node id %s is already used by a newer process", n.ID)
	}
	return nil
}

func (s *State) join(n *Node) error {
	if err := s.Admits(n); err != nil {
		return err
	}
	next := *n
	next.State, next.Remove, next.Silent, next.Number = Active, false, false, 0
	next.Memory = s.joiningMemory(n)
	if n.Version < FeatureRelease7 || s.Feature < FeatureRelease7 && len(s.Nodes) > 0 {
		next.ReplicaPort = 0 // older members would not store it; the node joins again after the upgrade
	}
	if n.Version < FeatureRelease8 || s.Feature < FeatureRelease8 && len(s.Nodes) > 0 {
		next.TLSPort = 0 // likewise
	}
	if n.Version < FeatureRelease12 || s.Feature < FeatureRelease12 && len(s.Nodes) > 0 {
		next.Volume = "" // likewise
	}
	if old := s.Nodes[n.ID]; old != nil && n.Incarnation == old.Incarnation {
		next.State, next.Remove, next.Stopped, next.Retired = old.State, old.Remove, old.Stopped, old.Retired
		next.Number, next.FullStop, next.SentinelPort = old.Number, old.FullStop, old.SentinelPort
		next.Lease, next.KeepsLog = old.Lease, old.KeepsLog
	} else if old != nil && old.State != Removed && !old.Retired {
		next.State, next.Remove = old.State, old.Remove
	}
	delete(s.Gone, n.ID)
	s.Nodes[n.ID] = &next
	return nil
}

func (s *State) found(table [][]NodeID) error {
	if len(table) != len(s.Partitions) {
		return errtext.Reword(ErrRefused, "internal error: the replica placement lists %d partitions, but the cluster has %d", len(table), len(s.Partitions))
	}
	for p, part := range s.All() {
		if part.Epoch != 0 {
			return errtext.Reword(ErrStale, "the cluster's partitions have already been created")
		}
		if err := s.begin(p, table[p]); err != nil {
			return err
		}
	}
	return nil
}

// begin makes a partition on the nodes of row under its next epoch, empty.
func (s *State) begin(p int, row []NodeID) error {
	if len(row) == 0 || len(row) > MaxReplicas {
		return errtext.Reword(ErrRefused, "internal error: partition %d was assigned %d replicas; expected 1 to %d", p, len(row), MaxReplicas)
	}
	next := &Partition{Epoch: s.Partitions[p].Epoch + 1, Cache: s.Partitions[p].Cache}
	for _, id := range row {
		n := s.Nodes[id]
		if n == nil || n.State == Removed {
			return errtext.Reword(ErrNoNode, "cannot place a replica of partition %d on node %s, which has left the cluster", p, id)
		}
		if next.Find(id) != nil {
			return errtext.Reword(ErrNoNode, "cannot place two replicas of partition %d on node %s", p, id)
		}
		s.Generation++
		next.Replicas = append(next.Replicas, Replica{Node: id, Lineage: n.LineageOf(next.Cache), Generation: s.Generation, Role: Voter, Cache: next.Cache})
	}
	next.Founders = slices.Clone(next.Replicas)
	s.Partitions[p] = next
	return nil
}

func (s *State) setNode(id NodeID, k Kind) error {
	old := s.Nodes[id]
	if old == nil {
		return errtext.Reword(ErrNoNode, "no such node in the cluster (%s)", id)
	}
	n := *old
	switch {
	case old.State == Removed:
		return errtext.Reword(ErrStale, "cannot change the state of node %s, because it was declared permanently lost", id)
	case k == Silence, k == Heard:
		n.Silent = k == Silence
	case k == Drain:
		n.State = Draining
	case k == Undrain:
		n.State, n.Remove = Active, false
	case k == Remove:
		n.State, n.Remove = Draining, true
	case k == GiveUp:
		n.State, n.Remove = Removed, true
	}
	if k != Silence && k != Heard {
		n.Retired = false // an operator's decision replaces the automatic one
	}
	s.Nodes[id] = &n
	return nil
}

// edit sets and deletes names of one of the cluster-wide tables.
func edit(table *map[string]string, c *Command) error {
	for name, was := range c.Was { // order: the same error whichever differs
		if (*table)[name] != was {
			return errtext.Reword(ErrStale, "the change was not applied, because it conflicts with another change made at the same time; retry")
		}
	}
	next := maps.Clone(*table)
	if next == nil {
		next = map[string]string{}
	}
	maps.Copy(next, c.Names)
	for _, name := range c.Forget {
		delete(next, name)
	}
	*table = next
	return nil
}

// WantsSecret tells whether all nodes take over the first secret that the cluster makes.
func (s *State) WantsSecret() bool {
	if s.SecretText != "" || s.Secret != "" || s.Feature < FeatureRelease2 {
		return false
	}
	for _, n := range s.Nodes {
		if n.State != Removed && !n.TakesSecret {
			return false
		}
	}
	return len(s.Nodes) > 0
}

// CommonSecret is the secret that all nodes know, "": there is none.
func (s *State) CommonSecret() (id string) {
	if s.Feature < FeatureRelease2 {
		return ""
	}
	for _, n := range s.Nodes {
		switch {
		case n.State == Removed: // it comes back as a newer incarnation, which has to prove it
		case n.Secret == "" || id != "" && n.Secret != id:
			return ""
		default:
			id = n.Secret
		}
	}
	return id
}

func (s *State) setReplicas(n uint64) error {
	if n < 1 || n > MaxReplicas {
		return errtext.Reword(ErrRefused, "invalid replica count %d; use 1 to %d", n, MaxReplicas)
	}
	if int(n) < s.Replicas && s.CanSplitAny() && s.Feature >= FeatureRelease9 {
		s.SplitAbove = len(s.Nodes)
	}
	s.Replicas = int(n)
	return nil
}

// settle takes freed nodes out of the table and lifts the feature gate.
func (s *State) settle() {
	for _, id := range s.NodeIDs() {
		if n := s.Nodes[id]; n.Remove && s.Carries(id) == 0 {
			s.Gone[id] = n.Incarnation
			delete(s.Nodes, id)
		}
	}
	least := ^uint32(0)
	for _, n := range s.Nodes {
		if n.State != Removed { // it comes back as a newer incarnation, which is asked again
			least = min(least, n.Version)
		}
	}
	if least != ^uint32(0) {
		s.Feature = max(s.Feature, least)
	}
}
