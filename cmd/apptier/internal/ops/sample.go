package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/front"
	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/cmd/apptier/internal/web"
)

const (
	sampleEvery = time.Second
	history     = 120 // samples
)

// sample is what was seen in one second.
type sample struct {
	stage  int                    // 0: while one is added
	webs   map[string]web.Figures // by name; zero for a server that does not answer
	nodes  map[string]stack.Health
	mirror map[int]stack.Mirror // of each region to the other
	tiers  tierSample
	visits visits
	front  front.Figures
	failed int64  // pages, ever
	routes [2]int // by nearest region, the region that DNS returns; 0 if it does not answer
	probe  probed
	shift  tally // of the eviction load
	policy string
}

// watchStack samples until ctx ends.
func (s *Server) watchStack(ctx context.Context) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		now := s.look(ctx)
		s.mu.Lock()
		if now.policy == "" && len(s.samples) > 0 { // no node could say, so a change would go unnoticed
			now.policy = s.samples[len(s.samples)-1].policy
		}
		s.notice(now)
		s.samples = append(s.samples, now)
		s.samples = s.samples[max(0, len(s.samples)-history):]
		s.seen++
		if now.stage > 0 {
			s.judge()
		}
		s.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// look asks everybody at once.
func (s *Server) look(ctx context.Context) sample {
	ctx, cancel := context.WithTimeout(ctx, 800*time.Millisecond)
	defer cancel()
	now := sample{stage: s.settledStage(), webs: map[string]web.Figures{}, nodes: map[string]stack.Health{}}
	var mu sync.Mutex // guards the maps
	var wg sync.WaitGroup
	for _, p := range s.stack.Webs() {
		wg.Go(func() {
			var f web.Figures
			s.fetch(ctx, "http://"+p.Addr+"/internal/figures", &f)
			mu.Lock()
			defer mu.Unlock()
			now.webs[p.Name] = f
		})
	}
	for _, n := range s.nodes() {
		wg.Go(func() {
			h := n.Health(ctx)
			mu.Lock()
			defer mu.Unlock()
			now.nodes[n.name] = h
		})
	}
	wg.Go(func() { s.fetch(ctx, s.stack.URL()+"/internal/front", &now.front) })
	wg.Go(func() { now.tiers = s.sampleTiers(ctx) })
	for i := range now.routes {
		if s.stack.DNS() != nil {
			wg.Go(func() { now.routes[i], _ = s.stack.Resolve(ctx, i+1) })
		}
	}
	wg.Wait()
	now.failed = now.front.Failed + s.visitors.failed.Load()
	now.mirror = s.mirrors(ctx, now)
	now.probe, now.shift, now.visits = s.probes.take(), s.exercise.take(), s.visitors.take()
	now.policy = s.policy(ctx, now)
	return now
}

// policy returns the eviction policy for cached values, according to a node that has just answered.
func (s *Server) policy(ctx context.Context, now sample) string {
	for _, n := range s.nodes() {
		switch h, db := now.nodes[n.name], s.stack.CacheDB(); {
		case h.Up && (db == 0 || h.Info["cached_version"] == ""):
			return h.Info["maxmemory_policy"]
		case h.Up && h.Whole:
			return n.DatabasePolicy(ctx, db)
		}
	}
	return ""
}

// mirrors asks a node of each region, one that has just answered.
func (s *Server) mirrors(ctx context.Context, now sample) map[int]stack.Mirror {
	list := map[int]stack.Mirror{}
	if s.stack.Regions() < 2 {
		return list
	}
	for _, n := range s.nodes() {
		if _, known := list[n.region]; known || !now.nodes[n.name].Up {
			continue
		}
		if m, err := n.Mirror(ctx, s.stack.Other(n.region)); err == nil {
			list[n.region] = m
		}
	}
	return list
}

// settledStage is the stage that the site is in, or 0 while one is added.
func (s *Server) settledStage() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.growing {
		return 0
	}
	return s.stack.Stage()
}

func (s *Server) fetch(ctx context.Context, url string, into any) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return
	}
	resp, err := s.http.Do(r)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	json.NewDecoder(resp.Body).Decode(into) //nolint:errcheck // then it did not answer
}

// event is something that happened.
type event struct {
	at   time.Time
	seen int // samples taken before
	kind string
	text string
}

const mostEvents = 40

// tell notes an event. s.mu is held.
func (s *Server) tell(kind, format string, args ...any) {
	s.events = append(s.events, event{time.Now(), s.seen, kind, fmt.Sprintf(format, args...)})
	s.events = s.events[max(0, len(s.events)-mostEvents):]
}

// unsplitPartitions counts one durable partition and one cache partition.
const unsplitPartitions = 2

// notice compares with the last sample, and tells what changed. s.mu is held.
func (s *Server) notice(now sample) {
	if len(s.samples) == 0 {
		return
	}
	was := s.samples[len(s.samples)-1]
	for name, n := range now.nodes {
		switch old, known := was.nodes[name]; {
		case s.growing && !old.Whole: // it begins
		case old.Up && !n.Up:
			s.tell("bad", "%s is unreachable; it led %d of %d partitions", name, old.Leads, old.Partitions)
		case known && !old.Up && n.Up:
			s.tell("good", "%s is back", name)
		case old.Up && n.Partitions <= unsplitPartitions && n.Leads > old.Leads:
			s.tell("", "%s is now a leader", name)
		case old.Up && n.Up && n.Leads-old.Leads >= 5:
			s.tell("", "%s took over %d partitions and now leads %d", name, n.Leads-old.Leads, n.Leads)
		}
	}
	for name, f := range now.webs {
		old, known := was.webs[name]
		switch up, before := f.Name != "", old.Name != ""; {
		case s.growing: // it restarts servers
		case before && !up:
			s.tell("bad", "%s is unreachable", name)
		case known && up && !before:
			s.tell("good", "%s is back", name)
		}
	}
	if now.probe.began {
		s.tell("bad", "writes are failing")
	}
	if now.probe.outage > 0 {
		s.tell("good", "writes recovered after an outage of %s", now.probe.outage.Round(10*time.Millisecond))
	}
	for _, f := range now.front.Faults {
		if f.Number > was.front.Failed && was.front.Requests > 0 {
			s.tell("bad", "%s", f)
		}
	}
	if now.policy != was.policy && was.policy != "" && now.policy != "" {
		s.tell("", "eviction policy: %s", now.policy)
	}
	if now.tiers.workers != was.tiers.workers && was.tiers.hasWorkers {
		s.tell("", "workers: %d, previously %d", now.tiers.workers, was.tiers.workers)
	}
	for i, region := range now.routes {
		if region != was.routes[i] && region != 0 && was.routes[i] != 0 {
			s.tell("", "GeoDNS now sends %s to region %d", geodns.Network(i+1), region)
		}
	}
}
