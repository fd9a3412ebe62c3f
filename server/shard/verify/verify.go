package verify

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
)

// Verification is the comparison of a partition's replicas after one entry.
type Verification struct {
	Partition int               `json:"partition"`
	Leader    cluster.NodeID    `json:"leader"` // empty if the partition has no leader
	Index     uint64            `json:"index"`  // of the entry
	Keys      uint64            `json:"keys"`
	State     string            `json:"state"` // see the constants
	Why       string            `json:"why,omitempty"`
	Replicas  []VerifiedReplica `json:"replicas"`
	Took      float64           `json:"seconds"`
}

// VerifiedReplica is the result for one replica.
type VerifiedReplica struct {
	Node  cluster.NodeID `json:"node"`
	State string         `json:"state"`          // same, differs, silent, busy
	What  string         `json:"what,omitempty"` // describes the difference
	Anew  bool           `json:"anew,omitempty"` // a resync was requested
}

// The states of a Verification and of a VerifiedReplica.
const (
	Same        = "same"       // all replicas answered, and have the same content
	Differs     = "differs"    // a replica has different content
	Unfinished  = "unfinished" // no difference was found, but not all replicas answered
	unreachable = "silent"
	busy        = "busy"
)

const (
	verifyTimeout    = 2 * time.Minute
	stragglerTimeout = 5 * time.Second        // for the other digests, once the first has arrived
	proposeRetry     = time.Millisecond       // while the queue is busy
	busyRetry        = 100 * time.Millisecond // while a replica cannot take a snapshot
	maxBusyRetries   = 20
)

// VerifyAll compares the replicas of all partitions. Each leader verifies one partition at a time.
func (vf *Verifier) VerifyAll(ctx context.Context) []Verification {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	all := vf.verifyEach(ctx)
	pass, decided := vf.host.Enter() // waits for a split in progress
	pass.Leave()
	switch {
	case !decided:
		return []Verification{{State: Unfinished, Why: "the partition is being split"}}
	case len(all) != vf.host.Layout().Total(): // the result may cover only the first of the new partitions
		return vf.verifyEach(ctx)
	}
	return all
}

func (vf *Verifier) verifyEach(ctx context.Context) []Verification {
	partitions := slices.Collect(vf.host.Layout().All())
	all := make([]Verification, len(partitions))
	led := map[cluster.NodeID][]int{}
	for i, p := range partitions {
		leader := vf.leaders.Leader(p)
		led[leader] = append(led[leader], i)
	}
	var asking sync.WaitGroup
	for leader, list := range led {
		asking.Go(func() {
			for _, i := range list {
				all[i] = vf.verifyAt(ctx, leader, partitions[i])
			}
		})
	}
	asking.Wait()
	return all
}

// verifyAt asks a partition's leader.
func (vf *Verifier) verifyAt(ctx context.Context, leader cluster.NodeID, p int) Verification {
	switch leader {
	case "":
		return Verification{Partition: p, State: Unfinished, Why: "the partition has no leader"}
	case vf.host.Cluster.ID():
		return vf.verify(ctx, p)
	}
	answer := make(chan Verification, 1)
	vf.host.CallAsync(leader, host.CallVerify, binary.AppendUvarint(nil, uint64(p)), func(b []byte, err error) {
		v := Verification{Partition: p, Leader: leader, State: Unfinished}
		if err == nil && len(b) == 0 {
			err = errors.New("it may be shutting down")
		} else if err == nil {
			err = json.Unmarshal(b, &v)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			v.Why = "the partition's leader did not reply in time"
		} else if err != nil {
			v.Why = fmt.Sprintf("cannot get the result from the partition's leader: %v", err)
		}
		answer <- v
	})
	select {
	case v := <-answer:
		return v
	case <-ctx.Done():
		return Verification{Partition: p, Leader: leader, State: Unfinished, Why: "the partition's leader did not reply in time"}
	}
}

func (vf *Verifier) serveVerify(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	p := d.Uvarint()
	if d.Bad || !vf.host.Layout().Has(int(p)) {
		reply(nil)
		return
	}
	work := func() {
		ctx, cancel := context.WithTimeout(context.Background(), verifyTimeout)
		defer cancel()
		b, _ := json.Marshal(vf.verify(ctx, int(p))) //nolint:errcheck // plain fields only
		reply(b)
	}
	if !vf.tasks.Go(work) {
		reply(nil)
	}
}

// verify compares the replicas of a partition that this node leads, and retries while one of them is busy.
func (vf *Verifier) verify(ctx context.Context, p int) Verification {
	for tries := 0; ; tries++ {
		v := vf.compare(ctx, p)
		isBusy := func(r VerifiedReplica) bool { return r.State == busy }
		if v.State != Unfinished || tries == maxBusyRetries || !slices.ContainsFunc(v.Replicas, isBusy) {
			return v
		}
		select { // the other snapshot may be closed soon
		case <-time.After(busyRetry):
		case <-ctx.Done():
			return v
		case <-vf.host.Quit:
			return v
		}
	}
}

func (vf *Verifier) compare(ctx context.Context, p int) Verification {
	began := time.Now()
	c := &comparison{Verifier: vf, p: p, number: vf.host.Origin() ^ vf.lastNumber.Add(1)<<1, answers: map[cluster.NodeID]digestAnswer{}}
	c.v = Verification{Partition: p, Leader: vf.host.Cluster.ID(), State: Unfinished}
	c.findVoters()
	c.collect(ctx)
	c.judge()
	c.v.Took = time.Since(began).Seconds()
	return c.v
}

// comparison is one attempt to verify a partition.
type comparison struct {
	*Verifier
	p       int
	number  uint64
	voters  []cluster.NodeID
	alive   int // voters that are thought to be alive
	answers map[cluster.NodeID]digestAnswer
	v       Verification
}

// findVoters lists the replicas that should answer.
func (c *comparison) findVoters() {
	t := c.host.Cluster.Topology()
	if c.p >= len(t.Partitions) {
		return
	}
	for _, peer := range t.Partitions[c.p].Replicas {
		if peer.Role != meta.Voter && peer.Role != meta.Leaving {
			continue
		}
		c.voters = append(c.voters, peer.Node)
		if n, known := t.Node(peer.Node); peer.Node == c.host.Cluster.ID() || !known || n.Alive {
			c.alive++
		}
	}
}

// collect proposes the digest entry, and waits until all live voters have answered or a timeout expires.
func (c *comparison) collect(ctx context.Context) {
	vf, in := c.Verifier, make(chan digestAnswer, 16)
	vf.mu.Lock()
	vf.asked[c.number] = in
	vf.mu.Unlock()
	defer func() {
		vf.mu.Lock()
		delete(vf.asked, c.number)
		vf.mu.Unlock()
	}()
	failed := make(chan error, 1)
	if !c.propose(ctx, func(err error) { failed <- err }) {
		return
	}
	began := time.Now()
	timeout := time.NewTimer(verifyTimeout)
	defer timeout.Stop()
	for len(c.answers) < max(c.alive, 1) {
		select {
		case t := <-in:
			if len(c.answers) == 0 {
				timeout.Reset(stragglerTimeout + 2*time.Since(began))
			}
			c.answers[t.node] = t
		case err := <-failed:
			c.v.Why = fmt.Sprintf("cannot request the replicas' checksums: %v", err)
			return
		case <-timeout.C:
			return
		case <-c.host.Quit:
			return
		case <-ctx.Done():
			return
		}
	}
}

// propose retries until the entry is proposed, and reports whether it was.
func (c *comparison) propose(ctx context.Context, failed func(error)) bool {
	r := c.replicas[c.p]
	for r.Leads() {
		if r.ProposeCheckpoint(c.number, failed) {
			return true
		}
		select {
		case <-ctx.Done():
			c.v.Why = "the partition was too busy to start the comparison of its replicas; retry later"
			return false
		case <-c.host.Quit:
			return false
		case <-time.After(proposeRetry):
		}
	}
	c.v.Why = "the partition's leader changed during the comparison"
	return false
}

// judge compares each answer with the most common digest. It resyncs a replica only if a majority has that digest,
// or if all replicas have the same keys, so that the choice cannot lose any.
func (c *comparison) judge() {
	votes := map[digest]int{}
	for _, t := range c.answers {
		if t.ok && slices.Contains(c.voters, t.node) {
			votes[t.sum]++
		}
	}
	var right digest
	for sum, n := range votes {
		if n > votes[right] || n == votes[right] && c.answers[c.host.Cluster.ID()].sum == sum {
			right = sum
		}
	}
	sameKeys := 0
	for sum, n := range votes {
		if sum.keys == right.keys && sum.content == right.content {
			sameKeys += n
		}
	}
	all, sure := true, votes[right] > len(c.voters)/2 || sameKeys == len(c.voters) && len(c.voters) > 2
	for _, node := range c.voters {
		t, answered := c.answers[node]
		r := VerifiedReplica{Node: node, State: Same}
		switch {
		case !answered:
			r.State, all = unreachable, false
		case !t.ok:
			r.State, all = busy, false
		case t.sum != right:
			r.State, r.What = Differs, right.describeDifference(t.sum)
			c.v.State = Differs
			r.Anew = sure && c.rebuild(node)
			c.reportDivergence(&r, t)
		}
		c.v.Index = max(c.v.Index, t.index)
		c.v.Replicas = append(c.v.Replicas, r)
	}
	c.v.Keys = right.keys
	if all && len(c.voters) > 0 && len(votes) == 1 {
		c.v.State = Same
	}
}

// describeDifference explains how have differs from d.
func (d digest) describeDifference(have digest) string {
	switch {
	case d.keys != have.keys:
		return fmt.Sprintf("it has %d keys, but the other replicas have %d", have.keys, d.keys)
	case d.content != have.content:
		return "it has the same number of keys as the other replicas, but different contents"
	}
	return "it has the same keys as the other replicas, but different internal state (leases, tags, mirrors or saved replies)"
}

// rebuild requests the resync of a replica. It does so once per comparison, because a majority must remain.
func (c *comparison) rebuild(node cluster.NodeID) bool {
	if slices.ContainsFunc(c.v.Replicas, func(r VerifiedReplica) bool { return r.Anew }) {
		return false
	}
	if node == c.host.Cluster.ID() {
		c.replicas[c.p].Rebuild(c.number)
		return true
	}
	c.host.Cast(node, host.CastDiffers, binary.LittleEndian.AppendUint64(binary.AppendUvarint(nil, uint64(c.p)), c.number))
	return true
}

// reportDivergence counts and logs a replica that differs.
func (c *comparison) reportDivergence(r *VerifiedReplica, t digestAnswer) {
	c.found.Add(1)
	remedy := "resyncing the replica"
	if !r.Anew {
		remedy = "not resyncing this replica now: no majority agrees on the correct data, or another resync is running"
	}
	c.host.Logger.Error("replicas of a partition have different contents", "partition", c.p, "index", t.index,
		"replica", r.Node, "what", r.What, "then", remedy)
}

// Divergences returns how many differing replicas this node has found as a leader.
func (vf *Verifier) Divergences() uint64 { return vf.found.Load() }

const (
	defaultInterval = time.Hour
	periodicTimeout = 10 * time.Second // a partition that stays busy is skipped until its next turn
)

// VerifyPeriodically verifies each partition that this node leads once per interval, until the host closes. It spreads
// the partitions over the interval, and skips those without new entries so that idle groups stay idle.
func (vf *Verifier) VerifyPeriodically(every time.Duration) {
	n := vf.host.Layout().Limit()
	turn := time.NewTicker(max(cmp.Or(every, defaultInterval)/time.Duration(n), time.Millisecond))
	defer turn.Stop()
	compared := make([]uint64, n) // index of the last entry that the replicas were compared at
	for p := int(vf.host.Origin() % uint64(n)); ; p = (p + 1) % n {
		select {
		case <-vf.host.Quit:
			return
		case <-turn.C:
		}
		if !vf.leaders.Leads(p) || vf.host.Cluster.Applied(p) <= compared[p] {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), periodicTimeout)
		if v := vf.verify(ctx, p); v.State != Unfinished {
			compared[p] = v.Index
		}
		cancel()
	}
}
