package group

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"
)

// Who follows a leader that has died. Raft alone leaves it to chance: followers look at
// their leader's silence at random times, each refuses its vote until it has looked itself,
// and one whose log is behind campaigns as readily as another. So here
//
//   - a replica votes as soon as no promise binds it (vote_lease.go) and its leader was silent for
//     as long, though Raft has not looked yet;
//   - the voters behind the leader by name look one after the other, quorum followers first
//     (lazy_follower.go), which have all of it.
//
// An election may begin at any time: when it does is no matter of safety.
//
// Raft's own looks would only wake a follower that hears its leader. So a heartbeat makes Raft's
// timeout long, and sets electionTimer, whose end makes it short again.

// electionTimeout is how long a leader has been silent when the n-th voter behind it campaigns.
func (t Timings) electionTimeout(n int) time.Duration {
	return t.Heartbeat*5/4 + time.Duration(n)*t.Heartbeat/4
}

// followerTimeout is Raft's HeartbeatTimeout on a follower that hears its leader.
func (t Timings) followerTimeout() time.Duration { return 20 * t.Heartbeat }

// heardLeader is called at each heartbeat.
func (l *leadership) heardLeader() {
	g := l.group
	l.heardAt.Store(int64(time.Since(l.began)))
	if long := g.opts.Timings.followerTimeout(); g.raft().State() == raft.Follower && g.raftTimeout() != long {
		g.setRaftTimeout(long)
	}
	l.electionTimer.Reset(g.opts.Timings.electionTimeout(0))
}

// leaderTimedOut reports whether this replica's leader says nothing any more. A candidate may
// have one, too: Raft takes a snapshot without making it a follower, and from then on it would
// refuse its vote for the sake of a leader that it never looks after.
func (g *Group) leaderTimedOut() bool {
	return g.raft().State() != raft.Leader && !g.voteLease.holds(g.opts.Now()) && g.silence() >= g.opts.Timings.VoteLease
}

// silence is how long a follower has not heard its leader.
func (g *Group) silence() time.Duration {
	l := &g.leadership
	return min(time.Since(g.raft().LastContact()), time.Since(l.began)-time.Duration(l.heardAt.Load()))
}

// campaign is called when no heartbeat has come for a while. A voter waits for its turn. Then Raft
// is made to look at once, which it does when its timeout is made shorter.
func (l *leadership) campaign() {
	g, t := l.group, l.group.opts.Timings
	_, leader := g.raft().LeaderWithID()
	switch state := g.raft().State(); {
	case state == raft.Leader:
		g.setRaftTimeout(l.leaderTimeout())
		return
	case state == raft.Follower && leader != "" && g.isCandidate():
		if rest := t.electionTimeout(g.campaignRank(ServerID(leader))) - g.silence(); rest > 0 {
			l.electionTimer.Reset(rest)
			return
		}
		g.setRaftTimeout(t.followerTimeout())
	}
	g.setRaftTimeout(t.Heartbeat)
}

// backOffElections doubles the timeout of this candidate's next election, up to a limit. A voter stores the term and its
// vote before it replies, so with a slow disk its vote would otherwise arrive after each election has been abandoned.
// setRaftTimeout ends the backoff when there is a leader.
func (g *Group) backOffElections() {
	rc := g.raft().ReloadableConfig()
	rc.ElectionTimeout = max(rc.ElectionTimeout, min(2*rc.ElectionTimeout, 4*g.opts.Timings.Election))
	_ = g.raft().ReloadConfig(rc) // a longer timeout is always valid
}

// campaignRank counts the voters between a leader and this replica. A replica that is replaying its log comes
// after all others, because clients would wait for the rest of the replay.
func (g *Group) campaignRank(leader ServerID) (n int) {
	replaying := g.log.queue.replaying()
	for _, s := range g.Configuration().Servers {
		if s.Voter && s.ID != leader && (replaying || behind(leader, s.ID, g.opts.Local) < 0) {
			n++
		}
	}
	return n
}

// behind orders voters as they come behind a leader by name.
func behind(leader, a, b ServerID) int {
	if before := a > leader; before != (b > leader) {
		if before {
			return -1
		}
		return 1
	}
	return cmp.Compare(a, b)
}
