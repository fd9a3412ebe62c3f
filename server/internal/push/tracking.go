package push

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/tracking"
)

// Tracker returns the client's state of CLIENT TRACKING, or nil. Any goroutine may ask.
func (p *Client) Tracker() *tracking.Tracker { return p.tracker.Load() }

// Track begins to track, or changes how.
func (p *Client) Track(t *tracking.Tracker) error {
	err := p.srv.o.Tracking.Start(receiver{p}, t)
	if err == nil {
		p.tracker.Store(t)
		if p.session.OnWorker() { // inside EXEC, whose later commands may read
			p.Hold(false)
		}
		if p.batch.InExec() {
			p.holdRedirects()
		}
		p.conn.SetReceivesPushes(t.Bcast()) // other invalidations are limited by the tracking table
	}
	return err
}

// Untrack ends the tracking.
func (p *Client) Untrack() {
	if p.tracker.Swap(nil) != nil {
		p.srv.o.Tracking.Stop(p.conn.ID())
		p.conn.SetReceivesPushes(false)
	}
}

// tracks tells whether the keys that a command reads are to be noted.
func (p *Client) tracks(cmd *command.Command) bool {
	return request.Cacheable(cmd) && p.Caches()
}

// ReportsReads reports whether the notifier must learn of a command's reads. In a cluster this includes the
// reads of a BCAST client, because a follower may return a value whose invalidation was already sent.
func (p *Client) ReportsReads(cmd *command.Command) bool {
	return p.tracks(cmd) || request.Cacheable(cmd) && p.tracker.Load().Bcast() && p.srv.clustered()
}

// Caches tells whether what the client reads now is to be noted.
func (p *Client) Caches() bool { return p.tracker.Load().Notes() }

// EndCachingOption ends what CLIENT CACHING said, after the command that it was said
// for: the next one that is not queued.
func (p *Client) EndCachingOption(cmd *command.Command) {
	t := p.tracker.Load()
	if !t.Said() || p.batch.InMulti() {
		return
	}
	if parent := cmd.Parent(); parent == nil || parent.FullName() != "client" {
		t.Spent()
	}
}
