package join

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
)

// serveJoin takes applications: the meta group's leader decides, others pass
// them on to it.
func (j *Joiner) serveJoin(r bus.Request) {
	var a joinRequest
	if json.Unmarshal(r.Body, &a) != nil {
		r.Refuse("malformed join request")
		return
	}
	if a.Node.Host == "" && r.Peer != nil {
		a.Node.Host, _, _ = net.SplitHostPort(r.Peer.Addr) //nolint:errcheck // empty says enough
	}
	if a.Node.Host == "" {
		r.Refuse("cannot tell the joining node's address from a relayed request")
		return
	}
	if j.metadata.Leads() {
		go j.admit(a, r.Reply)
		return
	}
	leader := j.metadata.Leader()
	if leader == "" || leader == j.me.Node || r.From == leader {
		r.Reply(wire.Encode(joinResponse{Verdict: wire.EncodeVerdict(errtext.Classify(wire.ErrNotLeader, metagroup.ErrNoMetaLeader))}))
		return
	}
	j.proc.Bus().CallAsync(leader, wire.KindJoin, wire.Encode(a), 2*wire.JoinTimeout, func(b []byte, err error) {
		if err != nil {
			b = wire.Encode(joinResponse{Verdict: wire.EncodeVerdict(wire.BusError(err))})
		}
		r.Reply(b)
	})
}

func (j *Joiner) admit(a joinRequest, reply func([]byte)) {
	ctx, cancel := context.WithTimeout(j.proc.Context(), 2*wire.JoinTimeout)
	defer cancel()
	err := j.admitNode(ctx, a)
	if err != nil && j.joinLog.Allow(a.Node.ID+" "+err.Error()) {
		j.log.Warn("rejected a join request", "applicant", a.Node.ID, "host", a.Node.Host, "why", err)
	}
	reply(wire.Encode(joinResponse{Cluster: j.metadata.Meta().ClusterID, Host: a.Node.Host, Secret: j.metadata.Meta().Secret, Verdict: wire.EncodeVerdict(err)}))
}

func (j *Joiner) admitNode(ctx context.Context, a joinRequest) error {
	s := j.metadata.Meta()
	if !s.Born() {
		return errtext.Reword(wire.ErrNotLeader, "the cluster is still bootstrapping")
	}
	if a.Cluster != "" && a.Cluster != s.ClusterID {
		return errtext.Reword(meta.ErrRefused, "the joining node already belongs to another cluster (id %s). To add it to cluster %s, restart it with an empty --dir", a.Cluster, s.Name)
	}
	// State.Admits cannot check this, because it also judges the joins in the stored log.
	if a.Node.Version < meta.OldestProtocol {
		return errtext.Reword(meta.ErrRefused, "node %s runs release %s, which this release cannot work with; upgrade that node to %s or later", a.Node.ID, a.Node.Release, meta.OldestRelease)
	}
	if err := j.fits(a.Node.ID, a.Partitions); err != nil {
		return errtext.Classify(meta.ErrRefused, err)
	}
	if err := j.checkTwin(s, &a.Node); err != nil {
		return err
	}
	if err := s.Admits(&a.Node); err != nil { // else it would be in the meta group for a moment, each time that it asks
		return err
	}
	j.peers.Book().Heard(a.Node.ID, a.Node.Incarnation, wire.AddressOf(&a.Node))
	if err := j.admitToMeta(ctx, &a.Node); err != nil {
		return err
	}
	return j.metadata.CommitMeta(ctx, meta.Command{Kind: meta.Join, Node: &a.Node})
}

// checkTwin refuses a second process that claims the id of one that is alive
// (a copied dir, the same --node-id twice).
func (j *Joiner) checkTwin(s *meta.State, applicant *meta.Node) error {
	known := s.Nodes[applicant.ID]
	if known == nil || known.Incarnation == applicant.Incarnation || wire.AddressOf(known) == wire.AddressOf(applicant) {
		return nil
	}
	ctx, cancel := context.WithTimeout(j.proc.Context(), 500*time.Millisecond)
	defer cancel()
	b, _, err := j.proc.Bus().CallAddr(ctx, wire.AddressOf(known), wire.KindHello, nil)
	var h hello
	if err != nil || json.Unmarshal(b, &h) != nil || h.Node != known.ID || h.Incarnation != known.Incarnation {
		return nil
	}
	return errtext.Reword(meta.ErrRefused, "node id %s is in use by another node at %s. Restart the joining node with another --node-id and an empty --dir", known.ID, wire.AddressOf(known))
}

// admitToMeta makes the node a learner of the meta group. The same node on
// another disk is proven dead there: it goes first.
func (j *Joiner) admitToMeta(ctx context.Context, applicant *meta.Node) error {
	g := j.metadata.Group()
	want := wire.MetaServer(applicant.ID, applicant.Disk)
	for range 10 {
		c := g.Configuration()
		var stale group.ServerID
		for _, s := range c.Servers {
			if s.ID == want {
				return nil
			}
			if node, _ := wire.ServerOf(s.ID); node == applicant.ID {
				stale = s.ID
			}
		}
		var err error
		if stale != "" {
			_, err = g.Remove(ctx, stale, c.Index)
		} else {
			_, err = g.AddLearner(ctx, want, c.Index)
		}
		if err != nil && !errors.Is(err, group.ErrChanged) {
			return wire.Outcome(err)
		}
		if err != nil {
			j.proc.SleepOrStop(20 * time.Millisecond)
		}
	}
	return errtext.Reword(wire.ErrBusy, "other membership changes are still in progress")
}
