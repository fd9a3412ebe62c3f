package ops

import (
	"fmt"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/cmd/apptier/internal/web"
)

// box is a process in the topology.
type box struct {
	Name, Addr, State, Class string
	Facts                    []string
	Share                    float64 // of the partitions, percent
	Shard                    int     // if the box is a shard
	Buttons, Up              bool
}

// region is a part of the topology: all of it, as long as there is one.
type region struct {
	Number        int
	Visitors      string // who is sent here
	Several, Up   bool
	Mirror        string
	Entries, Webs []box   // a region's own load balancer and its edge come before the web servers
	Tiers         [][]box // below the web servers
}

func (s *Server) topology() string {
	last := s.samples[len(s.samples)-1]
	regions := make([]region, s.stack.Regions())
	for i := range regions {
		r := &regions[i]
		r.Number, r.Visitors, r.Several = i+1, fmt.Sprintf("%d %% of new visitors", stack.Weights()[i]), len(regions) > 1
		if m, known := last.mirror[i+1]; known {
			r.Mirror = mirrored(m, s.stack.Other(i+1))
		}
		for _, p := range s.stack.InRegion(i + 1) {
			r.Up = r.Up || p.Running()
		}
		r.Webs, r.Tiers = s.tiers(last, i+1, len(regions))
	}
	for _, p := range s.stack.Fronts() {
		if p.Region <= len(regions) {
			r := &regions[p.Region-1]
			r.Visitors, r.Entries = fmt.Sprint("nearest to ", geodns.Network(p.Region)), []box{plainBox(p, "balances the region's load")}
		}
	}
	for _, p := range s.stack.Edges() {
		if p.Region <= len(regions) {
			r := &regions[p.Region-1]
			r.Entries = append(r.Entries, edgeBox(p, last.tiers.edges[p.Region-1]))
		}
	}
	view := map[string]any{"Regions": regions, "Front": s.frontBox(len(regions)), "Database": s.databaseBox(len(regions)), "Shards": shardBoxes(last.tiers.shards)}
	if p := s.stack.DNS(); p != nil {
		view["DNS"] = dnsBox(p, last.routes)
	}
	if next := len(last.tiers.shards); next <= database.MaxShards {
		view["NextShard"] = next
	}
	return render("topology", view)
}

// tiers are the web servers of a region, and below them the workers, the cache and the
// databases, those that there are.
func (s *Server) tiers(last sample, region, regions int) (webs []box, below [][]box) {
	for _, p := range s.stack.Webs() {
		if p.Region == region {
			webs = append(webs, webBox(p, last.webs[p.Name], last.front.Healthy[p.Addr]))
		}
	}
	var workers, nodes, databases []box
	for _, p := range s.stack.Workers() {
		if p.Region == region {
			workers = append(workers, workerBox(p))
		}
	}
	if len(workers) > 0 {
		workers = append(workers, queueBox(last.tiers.jobs[region-1]))
	}
	for _, n := range s.nodes() {
		if n.region == region {
			nodes = append(nodes, cacheBox(n, last.nodes[n.name]))
		}
	}
	for _, p := range s.stack.Databases() {
		if min(p.Region, regions) == region {
			databases = append(databases, postgresBox(p, s.stack.Primary()))
		}
	}
	for _, tier := range [][]box{workers, nodes, databases} {
		if len(tier) > 0 {
			below = append(below, tier)
		}
	}
	return webs, below
}

func postgresBox(p *stack.Process, primary string) box {
	b := plainBox(p, "replica, for reads")
	if b.Up && p.Name == primary {
		b.State = "primary, for writes"
	}
	b.Addr = "PostgreSQL"
	return b
}

func mirrored(m stack.Mirror, to int) string {
	if m.Fault != "" {
		return fmt.Sprintf("cannot mirror sessions to region %d: %s", to, m.Fault)
	}
	if m.ToSend == 0 {
		return fmt.Sprintf("session mirror to region %d is up to date", to)
	}
	return fmt.Sprintf("session mirror to region %d lags by %s", to, m.Lag.Round(time.Millisecond))
}

// frontBox tells what the front is for at this stage.
func (s *Server) frontBox(regions int) box {
	last := s.samples[len(s.samples)-1]
	b := box{Name: "front", Addr: s.stack.Front.Addr, State: "forwards requests to the web server", Class: "good"}
	switch webs := len(s.stack.Webs()); {
	case s.stack.DNS() != nil:
		b.State = "serves your browser, which does not use GeoDNS"
	case regions > 1:
		b.State = "routes visitors to regions and handles failover"
	case webs > 1:
		b.State = "balances load and retries failed requests"
	}
	b.Facts = []string{fmt.Sprintf("%d requests forwarded", last.front.Requests)}
	return b
}

// databaseBox is what all web servers share.
func (s *Server) databaseBox(regions int) *box {
	b := &box{Name: "database", Addr: "SQLite", State: "one file", Class: "good"}
	if s.stack.External() {
		b.Addr, b.State = "PostgreSQL", "managed externally"
	}
	if len(s.stack.Databases()) > 0 {
		b.Addr, b.State = "PostgreSQL", "runs on the servers above"
	} else if regions > 1 {
		b.State += ", shared by both regions and unaffected by a region failure"
	}
	if n := len(s.samples); n > 1 {
		var r rate
		recent := s.samples[max(0, n-lately):]
		for i := 1; i < len(recent); i++ {
			one := between(recent[i-1], recent[i])
			r.dbReads, r.dbWrites = r.dbReads+one.dbReads/float64(len(recent)-1), r.dbWrites+one.dbWrites/float64(len(recent)-1)
		}
		b.Facts = []string{fmt.Sprintf("%.1f queries/s, %.1f writes/s", r.dbReads, r.dbWrites)}
	}
	tiers := s.samples[len(s.samples)-1].tiers
	if len(tiers.shards) == 0 || tiers.shards[0].Err != nil {
		b.State, b.Class = "unavailable", "bad"
	} else if len(tiers.shards) > 1 {
		b.State = "holds users and uploads; photos and orders are in the shards"
	}
	b.Facts = append(b.Facts, replicaFacts(tiers.servers)...)
	return b
}

func cacheBox(n node, h stack.Health) box {
	b := nodeBox(n.name, n.addr, h)
	if n.process != nil {
		b.Buttons, b.Up = true, n.process.Running()
	}
	if b.Up && !h.Up {
		b.State, b.Class = "unreachable", "warn"
	}
	return b
}

func nodeBox(name, addr string, h stack.Health) box {
	b := box{Name: name, Addr: addr, State: "down", Class: "bad"}
	if !h.Up {
		return b
	}
	b.State, b.Class = "up", "good"
	if !h.Whole {
		b.State, b.Class = "partitions without a leader", "warn"
	}
	if h.Partitions > 0 {
		b.Share = 100 * float64(h.Leads) / float64(h.Partitions)
		b.Facts = append(b.Facts, fmt.Sprintf("leads %d of %d partitions", h.Leads, h.Partitions))
	}
	b.Facts = append(b.Facts, fmt.Sprintf("%.1f MiB used", float64(h.Number("used_memory"))/(1<<20)),
		fmt.Sprintf("%s commands/s", h.Info["instantaneous_ops_per_sec"]), fmt.Sprintf("%d evicted", h.Number("evicted_keys")))
	return b
}

func webBox(p *stack.Process, f web.Figures, healthy bool) box {
	b := plainBox(p, "down")
	b.Class = "bad"
	if f.Name == "" || !b.Up { // the figures can be a second old
		return b
	}
	b.State, b.Class = "serving", "good"
	if !healthy {
		b.State, b.Class = "out of rotation", "warn"
	}
	b.Facts = []string{fmt.Sprintf("%d pages, %d failed", f.Requests, f.Failed), fmt.Sprintf("%.1f MiB near cache", float64(f.Cache.NearBytes)/(1<<20))}
	return b
}

// plainBox is a process of which only is known whether it runs.
func plainBox(p *stack.Process, state string) box {
	b := box{Name: p.Name, Addr: p.Addr, State: state, Class: "good", Buttons: true, Up: p.Running()}
	if !b.Up {
		b.State, b.Class = "down", "bad"
	}
	return b
}
