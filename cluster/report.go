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
func (p *process) reportEvery() time.Duration { return 4 * p.options.Heartbeat }

// reportSoon is the interval between reports while a group that is led here is changing.
const reportSoon = 100 * time.Millisecond

// reportPause is the shortest interval between two reports.
const reportPause = 20 * time.Millisecond

// reportNow has the next report sent at once.
func (p *process) reportNow() {
	select {
	case p.reportDue <- struct{}{}:
	default:
	}
}

// reportLoop sends reports, and whatever else is done now and then.
func (n *Node) reportLoop() {
	lastRound := time.Time{}
	meter := trafficMeter{since: time.Now()}
	for n.proc.Context().Err() == nil {
		r, changing := n.replicas.report()
		r.Traffic = n.reportTraffic(&meter)
		r.Usage = n.reportUsage()
		n.controller.sendReport(r)
		if time.Since(lastRound) >= n.proc.reportEvery()*9/10 {
			lastRound = time.Now()
			n.periodic()
		}
		wait := alarm.UntilNext(n.proc.reportEvery())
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
	case <-n.proc.Context().Done():
	case <-n.proc.ReportRequests():
	case <-timer.C:
	}
	if rest := reportPause - time.Since(began); rest > 0 {
		n.proc.sleepOrStop(rest)
	}
}

// periodic is what is done at every full report.
func (n *Node) periodic() {
	n.replicas.resign()
	n.peers.passLeadersOn()
	n.replicas.warnOfSaved()
}

func (c *controller) sendReport(r *report) {
	switch leader := c.metadata.leader(); leader {
	case "":
	case c.me.Node:
		c.addReport(c.me.Node, r)
	default:
		c.proc.Bus().Cast(leader, kindReport, encode(r))
	}
}

func (c *controller) serveReport(r bus.Request) {
	var rep report
	if json.Unmarshal(r.Body, &rep) != nil {
		return
	}
	c.peers.Book().heard(r.From, rep.Incarnation, rep.Addr)
	c.addReport(r.From, &rep)
}

// report says how things stand; changing is true while a group led here has a
// learner or a member to let go, or is anchored on another node.
func (h *replicaHost) report() (r *report, changing bool) {
	self := h.peers.record()
	r = &report{Incarnation: h.me.Incarnation, Addr: addressOf(&self), MayLead: h.watch.mayLead(), LastResort: h.watch.isLastResort()}
	r.Joining = !h.metadata.isMember() || !h.hasLayoutOf(h.metadata.Meta())
	state := h.metadata.Meta()
	r.Recoverable = h.reportRecoverable(state)
	if state.Feature >= meta.FeatureRelease6 {
		r.Memory = self.Memory
	}
	var led []int
	h.each(func(rep *replica) {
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
		changing = changing || cmp.Or(state.Anchor(rep.p), h.me.Node) != h.me.Node || h.awaitsFirstContact(&g)
	})
	r.Room = h.reportRoom(led)
	return r, changing || r.Room.Crowded || r.Room.Relief != placement.NoRelief
}

// awaitsFirstContact reports whether a follower may not have replied to its new leader yet. Until the
// next report, the controller cannot choose that follower as an anchor.
func (h *replicaHost) awaitsFirstContact(g *groupReport) bool {
	return h.peers.electedWithin(h.proc.reportEvery()) && slices.ContainsFunc(g.Servers, func(s serverReport) bool { return !s.Contact })
}

func (r *replica) reportLeaderless() leaderlessReport {
	t := leaderlessReport{Partition: r.p, Epoch: r.epoch, LogEnd: meta.LogEnd{Node: r.host.me.Node, Generation: r.generation}}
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
				out.CaughtUp, out.Contact = p.CaughtUp, heardLately(p.Contact, r.host.options.Heartbeat)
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
