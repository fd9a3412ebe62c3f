package keystats

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/server/activity"
)

// scrapeWait is short because the other metrics matter most while a node hangs.
const scrapeWait = 250 * time.Millisecond

type scrapeCache struct {
	mu      sync.Mutex // guards the fields below
	last    *activity.Keys
	running chan struct{}
}

// ForMetrics returns a report of the cluster's prefixes. If a new report takes too long, it returns the
// previous one. It returns nil if there is none, or if the user may not run HOTKEYS.
func (r *Reporter) ForMetrics(may func(command string) bool) *activity.Keys {
	if !may("HOTKEYS") {
		return nil
	}
	await(r.refreshScrape(), scrapeWait)
	r.scrape.mu.Lock()
	defer r.scrape.mu.Unlock()
	return r.scrape.last
}

func (r *Reporter) refreshScrape() <-chan struct{} {
	s, done := &r.scrape, make(chan struct{})
	refresh := func() {
		defer close(done)
		report := r.report(activity.KeysQuery{Sizes: true})
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last, s.running = report, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil && r.start(refresh) {
		s.running = done
	}
	return s.running
}
