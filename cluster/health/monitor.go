package health

import (
	"slices"
	"sync"
	"time"
)

// Monitor assesses one node. The zero value is ready to use, and its methods may be called concurrently.
// Each now is a reading of the same monotonic clock.
type Monitor struct {
	mu                    sync.Mutex // guards all fields
	stalls, disk, deposed window
	peers                 map[string]*peer
	state                 State
	assessedAt            time.Duration

	busyUntil       time.Duration // see Busy
	overloadedUntil time.Duration // see Overloaded
	probation       time.Duration // of the latest demotion; 0 before the first
	demotedUntil    time.Duration
}

// peer is what this node knows of one incarnation of another node.
type peer struct {
	report  Report
	heardAt time.Duration

	late    window
	fastest baseline
	failed  bool // the last probe got no reply
}

// Stalled records that a timer of this process fired late.
func (m *Monitor) Stalled(now, late time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if late >= minDelay {
		m.stalls.add(now, late)
	}
}

// Running returns the time since the process was last stalled for long, at most Window.
func (m *Monitor) Running(now time.Duration) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, i := range slices.Backward(m.stalls) {
		if i.delay >= maxDelay/2 {
			return min(now-i.at, Window)
		}
	}
	return Window
}

// DiskBusy records that a write that clients wait for has been running for age. The caller checks this
// periodically, and interval is the time since its last check.
func (m *Monitor) DiskBusy(now, age, interval time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// A single write counts no more than any other incident.
	if age >= 2*minDelay && age <= maxDelay {
		m.disk.add(now, min(age, interval))
	}
}

// Deposed records that another node has replaced one of this node's leaders by an election.
// Leaderships that are lost together count once.
func (m *Monitor) Deposed(now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.deposed.within(now, maxDelay) {
		m.deposed.add(now, lostLeadershipDelay)
	}
}

// Busy records that the node has more work than its peers for a known reason, such as its initial resync.
func (m *Monitor) Busy(now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busyUntil = now + Window
}

// Overloaded records that the node's own clients cause its delays. A demotion would only pass their load on.
func (m *Monitor) Overloaded(now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.overloadedUntil = now + Window + freshFor // the peers' views arrive later
}

// loadExplains reports whether overload accounts for a symptom. Overload costs no leaderships.
func (m *Monitor) loadExplains(now time.Duration, cause Cause) bool {
	return now < m.overloadedUntil && (cause == Stalls || cause == Network) && m.deposed.score(now).Total <= lostLeadershipDelay
}

// Heard records a report that a peer has sent by itself.
func (m *Monitor) Heard(now time.Duration, id string, r Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.heard(now, id, r)
}

func (m *Monitor) heard(now time.Duration, id string, r Report) *peer {
	p := m.peers[id]
	if p == nil || p.report.Incarnation != r.Incarnation {
		if m.peers == nil {
			m.peers = map[string]*peer{}
		}
		p = &peer{}
		m.peers[id] = p
	}
	p.report, p.heardAt = r, now
	return p
}

// Answered records the reply to a probe. Only the time above the fastest recent round trip counts as a delay,
// so a distant node is not slow.
func (m *Monitor) Answered(now time.Duration, id string, r Report, roundTrip time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.heard(now, id, r)
	p.fastest.add(now, roundTrip)
	if p.failed {
		p.late.add(now, maxDelay)
	} else if late := roundTrip - p.fastest.value(); late >= minDelay {
		p.late.add(now, late)
	}
	p.failed = false
}

// Unanswered records a failed probe. An outage counts as one incident when it ends, so a dead node
// is not slow, but a flapping node is.
func (m *Monitor) Unanswered(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil && p.fastest.value() > 0 {
		p.failed = true
	}
}

// Retain forgets the peers for which keep returns false.
func (m *Monitor) Retain(keep func(id string) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.peers { // order: each by itself
		if !keep(id) {
			delete(m.peers, id)
		}
	}
}

// State returns the result of the last Assess.
func (m *Monitor) State() State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// Peer returns the state that a peer has reported within the last Window, or the zero State.
func (m *Monitor) Peer(id string) State {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil && m.assessedAt-p.heardAt <= Window {
		return p.report.State
	}
	return State{}
}

// View returns the delay of a peer's replies.
func (m *Monitor) View(now time.Duration, id string) Score {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil {
		return p.late.score(now)
	}
	return Score{}
}

// Blame returns the recent delay that a peer has caused, or this node if id is "". It uses this node's probes too,
// because the reports of a bad node arrive late. A delay that all peers share is this node's own.
func (m *Monitor) Blame(now time.Duration, id string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()

	var delays []time.Duration
	for _, p := range m.peers { // order: the minimum is taken
		if p.fastest.value() > 0 && now-p.heardAt <= freshFor {
			delays = append(delays, p.late.score(now).Total)
		}
	}
	var shared time.Duration
	if len(delays) > 1 {
		shared = slices.Min(delays)
	}

	switch p := m.peers[id]; {
	case id == "":
		return max(m.state.Delay, shared)
	case p == nil || now-p.heardAt > Window:
		return 0
	default:
		return max(p.report.Delay, p.late.score(now).Total-shared)
	}
}

// Alert reports whether there has been a delay recently. The caller should then measure more often.
func (m *Monitor) Alert(now time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	alert := m.stalls.within(now, freshFor) || m.disk.within(now, freshFor)
	for _, p := range m.peers { // order: any
		alert = alert || p.late.within(now, freshFor)
	}
	return alert
}

// Assess updates and returns this node's state.
func (m *Monitor) Assess(now time.Duration, disk Disk) State {
	m.mu.Lock()
	defer m.mu.Unlock()
	peers := m.comparablePeers(now)
	next := State{DiskSuspect: disk.Suspect}
	next.Cause, next.Delay = m.delay(now, peers)
	outlier := next.Cause != None && next.Delay >= m.demotionLimit(now) && !m.loadExplains(now, next.Cause) &&
		most(peers, func(r Report) bool { return outlierRatio*r.Delay < next.Delay })
	if disk.Fault != None {
		next.Cause = disk.Fault
		outlier = outlier || disk.HoldsData && most(peers, func(r Report) bool { return !r.DiskSuspect })
	}
	switch {
	case outlier:
		m.demote(now)
	case next.Cause == None && slices.ContainsFunc(peers, func(r Report) bool { return r.Demoted && r.Cause != None }):
		m.demotedUntil = min(m.demotedUntil, now) // the cluster needs this node to replace a worse one
	}
	if next.Demoted = now < m.demotedUntil; next.Demoted {
		next.Probation = m.demotedUntil - now
	}
	m.state, m.assessedAt = next, now
	return next
}

func (m *Monitor) demotionLimit(now time.Duration) time.Duration {
	switch {
	case m.state.Demoted:
		return delayLimit
	case now < m.busyUntil:
		return 2 * demotionLimit
	}
	return demotionLimit
}

func (m *Monitor) demote(now time.Duration) {
	switch {
	case m.state.Demoted:
	case m.probation > 0 && now-m.demotedUntil < maxProbation:
		m.probation = min(2*m.probation, maxProbation)
	default:
		m.probation = minProbation
	}
	m.demotedUntil = now + m.probation
}

// comparablePeers returns the fresh reports of the peers that probe this node.
func (m *Monitor) comparablePeers(now time.Duration) (reports []Report) {
	for _, p := range m.peers { // order: counted, or the minimum is taken
		if p.report.View != nil && now-p.heardAt <= freshFor {
			reports = append(reports, p.report)
		}
	}
	return reports
}

// delay returns the time that this node has lost, and its main cause if that time is a symptom.
func (m *Monitor) delay(now time.Duration, peers []Report) (Cause, time.Duration) {
	cause, worst := Stalls, m.stalls.score(now)
	if s := m.disk.score(now); s.Total > 2*worst.Total { // a stalled process also sees slow writes
		cause, worst = DiskSlow, s
	}
	if s := bestView(peers); s.Total > 2*worst.Total { // and its replies are late too
		cause, worst = Network, s
	} else if s.Total > worst.Total {
		worst = s
	}
	deposed := m.deposed.score(now)
	if deposed.Total > worst.Total {
		cause, worst.Span = LostLeadership, deposed.Span
	}
	total := worst.Total + deposed.Total
	if total < delayLimit || worst.Span < minSpan {
		cause = None
	}
	return cause, total
}

// bestView returns the lowest delay that a peer sees in this node's replies. One bad link or one bad
// peer therefore does not count against this node. A peer that stalls sees delays everywhere.
func bestView(peers []Report) (best Score) {
	found := false
	for _, r := range peers {
		if v := *r.View; r.Cause != Stalls && (!found || v.Total < best.Total || v.Total == best.Total && v.Span < best.Span) {
			best, found = v, true
		}
	}
	return best
}

// most reports whether more than half of the reports satisfy f.
func most(reports []Report, f func(Report) bool) bool {
	count := 0
	for _, r := range reports {
		if f(r) {
			count++
		}
	}
	return 2*count > len(reports)
}
