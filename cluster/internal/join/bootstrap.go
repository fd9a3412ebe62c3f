package join

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// A cluster with no first node (bootstrap-expect N): the node with the smallest
// id among those that answer asks the others for their vote, and begins the
// cluster only with the votes of all N-1 others. A node votes for one founder at
// a time and begins nothing while its vote stands, so that of N nodes never two
// begin; the others then join the one that did. Nodes with standalone data take
// precedence over the others, because only the founder imports its data.

// bootstrapVote is the vote that a node has given to a founder.
type bootstrapVote struct {
	to          meta.NodeID
	incarnation uint64
	until       time.Time
}

// bootstrapVoteLasts is longer than a founder takes from its first vote to the cluster's birth.
const bootstrapVoteLasts = 10 * time.Second

type bootstrapVoteRequest struct {
	Founder     meta.NodeID `json:"founder"`
	Incarnation uint64      `json:"incarnation"`
	Expect      int         `json:"expect"`
}

type bootstrapVoteAnswer struct {
	Given bool   `json:"given"`
	Why   string `json:"why"`
}

// bootstrap begins the cluster if all expected nodes are there and this is the one to do it.
func (j *Joiner) bootstrap(heard []hello) error {
	if err := j.discovery.existingCluster(); err != nil {
		return fmt.Errorf("a cluster may already exist: %w. If that cluster is gone, restart this node to create a new one", err)
	}
	expect := j.options.BootstrapExpect
	ids := map[meta.NodeID]hello{}
	for _, h := range heard {
		if h.Expect != expect {
			return fmt.Errorf("node %s at %s expects %d nodes, but this node expects %d: use the same --bootstrap-expect on all nodes", h.Node, h.addr, h.Expect, expect)
		}
		if h.Partitions != 0 && h.Partitions != j.options.Partitions {
			return fmt.Errorf("node %s at %s was started with %d partitions, but this node was started with %d: use the same --partitions on all nodes", h.Node, h.addr, h.Partitions, j.options.Partitions)
		}
		if h.Unsplit != j.options.StartUnsplit {
			return fmt.Errorf("only one of this node and node %s at %s has partitions auto: use the same --partitions on all nodes", h.Node, h.addr)
		}
		if own := j.options.Colocate.String(); h.Colocate != own {
			return fmt.Errorf("node %s at %s colocates %q, but this node colocates %q: use the same --colocate on all nodes", h.Node, h.addr, h.Colocate, own)
		}
		ids[h.Node] = h
	}
	if len(ids)+1 < expect {
		return fmt.Errorf("found %d of %d expected nodes (--bootstrap-expect); waiting for the rest to start", len(ids)+1, expect)
	}
	hasData := j.importer() != ""
	for id, h := range ids {
		if h.HasData && !hasData || h.HasData == hasData && id < j.me.Node {
			return fmt.Errorf("waiting for node %s to bootstrap the cluster", id)
		}
	}
	if !j.voteForSelf() {
		return fmt.Errorf("waiting for another node to bootstrap the cluster")
	}
	ask := bootstrapVoteRequest{Founder: j.me.Node, Incarnation: j.me.Incarnation, Expect: expect}
	for _, h := range ids {
		if err := j.requestBootstrapVote(h.addr, ask); err != nil {
			return err
		}
	}
	return j.createCluster()
}

// voteForSelf gives this node's vote to itself.
func (j *Joiner) voteForSelf() bool {
	j.voteMu.Lock()
	defer j.voteMu.Unlock()
	return j.grantBootstrapVote(j.me.Node, j.me.Incarnation)
}

func (j *Joiner) grantBootstrapVote(to meta.NodeID, incarnation uint64) bool {
	mine := &j.bootstrapVote
	if mine.to != "" && mine.to != to && time.Now().Before(mine.until) {
		return false
	}
	*mine = bootstrapVote{to, incarnation, time.Now().Add(bootstrapVoteLasts)}
	return true
}

func (j *Joiner) requestBootstrapVote(addr string, ask bootstrapVoteRequest) error {
	ctx, cancel := context.WithTimeout(j.proc.Context(), wire.JoinTimeout)
	defer cancel()
	b, _, err := j.proc.Bus().CallAddr(ctx, addr, wire.KindBootstrapVote, wire.Encode(ask))
	if err != nil {
		return err
	}
	var a bootstrapVoteAnswer
	if err := json.Unmarshal(b, &a); err != nil {
		return fmt.Errorf("%w from %s: %w", errMalformedReply, addr, err)
	}
	if !a.Given {
		return fmt.Errorf("%s rejected the request to create the cluster: %s", addr, a.Why)
	}
	return nil
}

func (j *Joiner) serveBootstrapVote(r bus.Request) {
	var ask bootstrapVoteRequest
	if json.Unmarshal(r.Body, &ask) != nil {
		r.Refuse("malformed request to bootstrap a cluster")
		return
	}
	r.Reply(wire.Encode(j.answerBootstrapVote(ask)))
}

func (j *Joiner) answerBootstrapVote(ask bootstrapVoteRequest) bootstrapVoteAnswer {
	j.voteMu.Lock()
	defer j.voteMu.Unlock()
	switch {
	case j.proc.Bus().ClusterID() != "":
		return bootstrapVoteAnswer{Why: j.me.Node + " already belongs to a cluster"}
	case j.me.Lost():
		return bootstrapVoteAnswer{Why: "the data directory of " + j.me.Node + " contains files from an earlier cluster"}
	case j.discovery.existingCluster() != nil:
		return bootstrapVoteAnswer{Why: j.me.Node + " has contacted a peer that may belong to a running cluster"}
	case ask.Expect != j.options.BootstrapExpect:
		return bootstrapVoteAnswer{Why: fmt.Sprintf("--bootstrap-expect is %d on %s but %d on %s; use the same value on all nodes", j.options.BootstrapExpect, j.me.Node, ask.Expect, ask.Founder)}
	case !j.grantBootstrapVote(ask.Founder, ask.Incarnation):
		return bootstrapVoteAnswer{Why: "node " + j.bootstrapVote.to + " is already trying to create the cluster"}
	}
	return bootstrapVoteAnswer{Given: true}
}
