package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// An acknowledged write is in the WAL of a majority, but unless appendfsync is always, it may not be on disk yet.
// Fsync asks the voters to fsync immediately, and each replies with the end of the log that it has synced. The leader's
// end includes every acknowledged write, so a follower counts once its own end covers the leader's.

// The pause before a node is asked again doubles between these limits.
const (
	minFsyncPause = time.Millisecond
	maxFsyncPause = 64 * time.Millisecond
)

// Synced says which replicas of a set of partitions have a write on disk.
type Synced struct {
	Leader    bool
	Followers int // in the partition that has the fewest
}

// FsyncRequest describes a call of Node.Fsync.
type FsyncRequest struct {
	Partitions func(*Topology) []int // is a function because the cluster can split during the call
	Want       Synced
	Abandoned  func() bool // reports that the caller no longer needs the result
}

// Fsync gets the writes that were acknowledged before the call onto disk, and returns which replicas have them there. It
// returns when those satisfy r.Want, when no more replicas can be added, or when ctx ends. If r.Want asks for more followers
// than are reachable, a majority satisfies it.
func (n *Node) Fsync(ctx context.Context, r FsyncRequest) Synced {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.proc.Context(), cancel)()

	// The topology can change while all requests hang.
	recheck := time.NewTicker(maxFsyncPause)
	defer recheck.Stop()

	progress := fsyncProgress{want: r.Want, responds: n.Responds, targets: map[int]fsyncTarget{}, answers: map[NodeID]replicas.FsyncAnswer{}}
	replies := make(chan fsyncReply)
	asking, pauses := map[NodeID]bool{}, map[NodeID]time.Duration{}
	for {
		t := n.Topology()
		partitions := r.Partitions(t)
		have, lagging := progress.count(t, partitions)
		if len(lagging) == 0 || r.Abandoned() {
			return have
		}

		for _, id := range lagging {
			if !asking[id] {
				go n.askToFsync(ctx, id, partitions, pauses[id], replies)
				asking[id], pauses[id] = true, min(max(2*pauses[id], minFsyncPause), maxFsyncPause)
			}
		}

		select {
		case reply := <-replies:
			asking[reply.from] = false
			progress.add(reply)
		case <-recheck.C:
		case <-ctx.Done():
			return have
		}
	}
}

type fsyncReply struct {
	from   NodeID
	answer replicas.FsyncAnswer
	err    error
}

func (n *Node) askToFsync(ctx context.Context, id NodeID, partitions []int, pause time.Duration, replies chan<- fsyncReply) {
	select {
	case <-time.After(pause):
	case <-ctx.Done():
		return
	}

	answer, err := n.replicas.AskToFsync(ctx, id, partitions)
	select {
	case replies <- fsyncReply{id, answer, err}:
	case <-ctx.Done():
	}
}

// fsyncTarget is the first log end that a partition's leader reported. Followers might never catch up with later ones.
type fsyncTarget struct {
	leader NodeID
	end    replicas.LogEnd
	synced bool
}

// fsyncProgress collects the replies of one Fsync call.
type fsyncProgress struct {
	want     Synced
	responds func(NodeID) bool

	targets map[int]fsyncTarget             // by partition
	answers map[NodeID]replicas.FsyncAnswer // the latest of each node
}

func (f *fsyncProgress) add(r fsyncReply) {
	if r.err != nil {
		return
	}

	f.answers[r.from] = r.answer
	for p, end := range r.answer.Ends {
		if target, known := f.targets[p]; end.Leads && (!known || target.end.Epoch < end.Epoch) {
			f.targets[p] = fsyncTarget{r.from, end, r.answer.Synced}
		}
	}
}

// count returns the replicas that have synced so far, and the nodes that must be asked again.
func (f *fsyncProgress) count(t *Topology, partitions []int) (have Synced, lagging []NodeID) {
	for i, p := range partitions {
		if t.Layout().KindOf(p) == layout.Cache { // it has no disk
			return Synced{}, nil
		}
		synced, nodes := f.countPartition(p, t.Partitions[p])
		if i > 0 {
			synced = Synced{Leader: have.Leader && synced.Leader, Followers: min(have.Followers, synced.Followers)}
		}
		have, lagging = synced, append(lagging, nodes...)
	}
	return have, lagging
}

func (f *fsyncProgress) countPartition(p int, part Partition) (have Synced, lagging []NodeID) {
	var voters []NodeID
	for _, r := range part.Replicas {
		if r.Role == meta.Voter || r.Role == meta.Leaving {
			voters = append(voters, r.Node)
		}
	}

	target, known := f.targets[p]
	if !known || target.end.Epoch != part.Epoch {
		if f.want.Followers == 0 && part.Leader != "" {
			return have, []NodeID{part.Leader}
		}
		return have, voters
	}

	have.Leader = target.synced
	for _, id := range voters {
		answer, answered := f.answers[id]
		switch {
		case id == target.leader:
		case answered && !answer.Synced: // it has no working disk
		case answer.Ends[p].Covers(target.end):
			have.Followers++
		default:
			lagging = append(lagging, id)
		}
	}
	if have.Followers >= f.want.Followers {
		return have, nil
	}

	// Redisson asks for as many replicas as INFO lists, which can include failed nodes and the leader's own replica port.
	// Waiting for those would delay every lock until its timeout.
	if have.Followers >= len(voters)/2 {
		lagging = slices.DeleteFunc(lagging, func(id NodeID) bool { return !f.responds(id) })
		if have.Followers+len(lagging) < f.want.Followers {
			return have, nil
		}
	}
	return have, lagging
}
