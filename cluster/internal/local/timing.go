package local

import (
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// SilentAfter is how long a node may say nothing and count as alive.
func (p *Process) SilentAfter() time.Duration { return 4 * p.ReportEvery() }

// Timings returns the timings of the node's Raft groups.
func (p *Process) Timings() group.Timings { return group.Timings{Heartbeat: p.options.Heartbeat} }

// ResetPeriod returns how long a partition has no majority before it is reset, or 0 if it is never
// reset. The minimum lets a lease outlast an election of the metadata group.
func (p *Process) ResetPeriod() time.Duration {
	if !p.options.ResetOnLoss {
		return 0
	}
	return max(p.options.DeadAfter, p.CacheLeasePeriod())
}

// CacheLeasePeriod returns the period of the cache lease: 5 s by default.
func (p *Process) CacheLeasePeriod() time.Duration { return 10 * p.options.Heartbeat }

// CacheResetPeriod returns how long a cache partition waits for a copy that is not proven dead: 30 s by default. It
// counts from the leader's last report, which may precede the fault by ReportEvery.
func (p *Process) CacheResetPeriod() time.Duration { return 60*p.options.Heartbeat + p.ReportEvery() }

// ReportEvery is how often a node reports without news: 2 s by default.
func (p *Process) ReportEvery() time.Duration { return 4 * p.options.Heartbeat }
