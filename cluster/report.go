package cluster

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// report is what a node tells the meta group's leader: that it lives, and how
// the groups stand that it leads.
type report struct {
	Incarnation uint64              `json:"i"`
	Addr        string              `json:"a"`
	Memory      int64               `json:"mem,omitempty"` // since meta.FeatureRelease6
	MayLead     bool                `json:"l"`
	LastResort  bool                `json:"lr,omitempty"` // see Node.isLastResort
	Groups      []groupReport       `json:"g"`
	LogEnds     []leaderlessReport  `json:"w,omitempty"` // of groups that have no leader here
	Recoverable []recoverableReport `json:"r,omitempty"` // what is left here of replicas that are dead
	Joining     bool                `json:"j,omitempty"` // the node has not applied its own join, so Recoverable may be incomplete
	Room        roomReport          `json:"room,omitzero"`
	Traffic     trafficReport       `json:"t,omitzero"`
	Usage       *placement.Usage    `json:"usage,omitempty"`
}

// leaderlessReport is what a replica knows that sees no leader.
type leaderlessReport struct {
	Partition int    `json:"p"`
	Epoch     uint64 `json:"e"`
	meta.LogEnd

	Stalled time.Duration `json:"stalled,omitempty"` // see replica.stalledFor
}

type groupReport struct {
	Partition int            `json:"p"`
	Epoch     uint64         `json:"e"`
	Term      uint64         `json:"t"`
	Config    uint64         `json:"c"`
	Servers   []serverReport `json:"s"`
}

type serverReport struct {
	Node       NodeID `json:"n"`
	Generation uint64 `json:"g"`
	Voter      bool   `json:"v"`
	CaughtUp   bool   `json:"u"`
	Contact    bool   `json:"k"`
}

// reportEvery is how often a node reports without news: 2 s by default.
func (n *Node) reportEvery() time.Duration { return 4 * n.options.Heartbeat }

const (
	reportSoon  = 100 * time.Millisecond // while a group that is led here is changing
	reportPause = 20 * time.Millisecond  // between two reports
)

// reportNow has the next report sent at once.
func (n *Node) reportNow() {
	select {
	case n.reportDue <- struct{}{}:
	default:
	}
}

// reportLoop sends reports, and whatever else is done now and then.
func (n *Node) reportLoop() {
	lastRound := time.Time{}
	meter := trafficMeter{since: time.Now()}
	for n.ctx.Err() == nil {
		r, changing := n.report()
		r.Traffic = n.reportTraffic(&meter)
		r.Usage = n.reportUsage()
		n.sendReport(r)
		if time.Since(lastRound) >= n.reportEvery()*9/10 {
			lastRound = time.Now()
			n.periodic()
		}
		wait := alarm.UntilNext(n.reportEvery())
		if changing {
			wait = reportSoon
		}
		n.awaitNextReport(wait)
	}
}

// awaitNextReport waits so long, or for news, but reportPause in any case.
func (n *Node) awaitNextReport(wait time.Duration) {
	began := time.Now()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-n.ctx.Done():
	case <-n.reportDue:
	case <-timer.C:
	}
	if rest := reportPause - time.Since(began); rest > 0 {
		n.sleepOrStop(rest)
	}
}

// periodic is what is done at every full report.
func (n *Node) periodic() {
	n.resign()
	n.passLeadersOn()
	n.warnOfSaved()
}

func (n *Node) sendReport(r *report) {
	switch leader := n.metadata.leader(); leader {
	case "":
	case n.me.Node:
		n.controller.addReport(n.me.Node, r)
	default:
		n.bus.Cast(leader, kindReport, encode(r))
	}
}

func (n *Node) serveReport(r bus.Request) {
	var rep report
	if json.Unmarshal(r.Body, &rep) != nil {
		return
	}
	n.book.heard(r.From, rep.Incarnation, rep.Addr)
	n.controller.addReport(r.From, &rep)
}

// report says how things stand; changing is true while a group led here has a
// learner or a member to let go, or is anchored on another node.
func (n *Node) report() (r *report, changing bool) {
	self := n.record()
	r = &report{Incarnation: n.me.Incarnation, Addr: addressOf(&self), MayLead: n.mayLead(), LastResort: n.isLastResort()}
	r.Joining = !n.isMember() || !n.hasLayoutOf(n.Meta())
	state := n.Meta()
	r.Recoverable = n.reportRecoverable(state)
	if state.Feature >= meta.FeatureRelease6 {
		r.Memory = self.Memory
	}
	var led []int
	n.each(func(rep *replica) {
		if leader, _ := rep.group.Leader(); leader == "" {
			r.LogEnds = append(r.LogEnds, rep.reportLeaderless())
			changing = true
		}
		if !rep.group.Readable() {
			return
		}
		g := rep.report()
		r.Groups, led = append(r.Groups, g), append(led, rep.p)
		changing = changing || rep.p < len(state.Partitions) && unsettled(&g, state.Partitions[rep.p])
		changing = changing || cmp.Or(state.Anchor(rep.p), n.me.Node) != n.me.Node || n.awaitsFirstContact(&g)
	})
	r.Room = n.reportRoom(led)
	return r, changing || r.Room.Crowded || r.Room.Relief != placement.NoRelief
}

// awaitsFirstContact reports whether a follower may not have replied to its new leader yet. Until the
// next report, the controller cannot choose that follower as an anchor.
func (n *Node) awaitsFirstContact(g *groupReport) bool {
	at := n.leaders.electedAt.Load()
	return at != nil && time.Since(*at) < n.reportEvery() && slices.ContainsFunc(g.Servers, func(s serverReport) bool { return !s.Contact })
}

func (r *replica) reportLeaderless() leaderlessReport {
	t := leaderlessReport{Partition: r.p, Epoch: r.epoch, LogEnd: meta.LogEnd{Node: r.node.me.Node, Generation: r.generation}}
	t.Term, t.Index = r.group.End()
	t.Resumed, t.Stalled = r.mayBeOutdated(), r.stalledFor()
	for _, s := range r.group.Latest().Servers {
		if s.Voter {
			_, generation := serverOf(s.ID)
			t.Voters = append(t.Voters, generation)
		}
	}
	return t
}

func (r *replica) report() groupReport {
	c := r.group.Configuration()
	g := groupReport{Partition: r.p, Epoch: r.epoch, Term: r.group.Term(), Config: c.Index}
	peers := r.group.Progress()
	for _, s := range c.Servers {
		node, generation := serverOf(s.ID)
		out := serverReport{Node: node, Generation: generation, Voter: s.Voter}
		if generation == r.generation {
			out.CaughtUp, out.Contact = true, true
		}
		for _, p := range peers {
			if p.ID == s.ID {
				out.CaughtUp, out.Contact = p.CaughtUp, heardLately(p.Contact, r.node.options.Heartbeat)
			}
		}
		g.Servers = append(g.Servers, out)
	}
	return g
}

// heardLately judges the time since a peer's last answer; one below 0 is none in this term.
func heardLately(since, heartbeat time.Duration) bool { return since >= 0 && since < 2*heartbeat }

// unsettled says that the group's members are not just the table's voters.
func unsettled(g *groupReport, part *meta.Partition) bool {
	if len(g.Servers) != len(part.Replicas) {
		return true
	}
	for _, s := range g.Servers {
		r := part.Find(s.Node)
		if r == nil || r.Generation != s.Generation || !s.Voter || r.Role != meta.Voter {
			return true
		}
	}
	return false
}
