package ops

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/edge"
	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// tierSample is the state of the edges, the job queues and the databases.
type tierSample struct {
	edges   [2]*edge.Stats // by region; nil if there was no response
	jobs    [2]*shop.Jobs
	shards  []database.Shard // the main database is first
	servers []database.Server

	hasWorkers bool
	workers    int // that run
}

func (s *Server) sampleTiers(ctx context.Context) (t tierSample) {
	for _, p := range s.stack.Workers() {
		t.hasWorkers = true
		if p.Running() {
			t.workers++
		}
	}

	var wg sync.WaitGroup
	for _, p := range s.stack.Edges() {
		wg.Go(func() { s.fetch(ctx, "http://"+p.Addr+"/internal/figures", &t.edges[p.Region-1]) })
	}
	for region := range t.jobs {
		wg.Go(func() {
			for _, p := range s.stack.Webs() {
				if p.Region == region+1 && t.jobs[region] == nil {
					s.fetch(ctx, "http://"+p.Addr+"/internal/jobs", &t.jobs[region])
				}
			}
		})
	}
	wg.Go(func() { t.servers = s.stack.Database().Servers(ctx) })
	t.shards, _ = s.stack.Database().Shards(ctx) // nil shows the database as unavailable
	wg.Wait()
	return t
}

func edgeBox(p *stack.Process, stats *edge.Stats) box {
	b := plainBox(p, "serves images and static files")
	if stats != nil {
		b.Facts = []string{fmt.Sprintf("%d requests, %d sent to the origin", stats.Requests, stats.Fetches)}
	}
	return b
}

func workerBox(p *stack.Process) box {
	b := plainBox(p, "processes images")
	if p.Retired() {
		b.State, b.Class, b.Buttons = "finishing its jobs before it is removed", "warn", false
	}
	return b
}

func dnsBox(p *stack.Process, routes [2]int) box {
	b := plainBox(p, "resolves "+geodns.Name)
	for i, region := range routes {
		if region != 0 {
			b.Facts = append(b.Facts, fmt.Sprintf("%s to region %d", geodns.Network(i+1), region))
		}
	}
	return b
}

func queueBox(j *shop.Jobs) box {
	if j == nil {
		return box{Name: "job queue", State: "unavailable", Class: "bad"}
	}
	return box{Name: "job queue", Class: "good",
		State: fmt.Sprintf("depth: %d waiting", j.Uploads.Waiting+j.Uploads.Delayed+j.Renditions.Waiting+j.Renditions.Delayed),
		Facts: []string{fmt.Sprintf("%d running, %d failed", j.Uploads.Running+j.Renditions.Running, j.Uploads.Dead+j.Renditions.Dead)}}
}

func shardBoxes(shards []database.Shard) (boxes []box) {
	for _, s := range shards[min(1, len(shards)):] {
		b := box{Name: fmt.Sprint("shard-", s.Number), Shard: s.Number, State: "unavailable", Class: "bad", Up: s.Err == nil}
		if b.Up {
			b.State, b.Class = fmt.Sprintf("%d photos, %d orders", s.Photos, s.Orders), "good"
			b.Facts = []string{fmt.Sprintf("%d cache invalidations pending", s.Outbox)}
		}
		boxes = append(boxes, b)
	}
	return boxes
}

func replicaFacts(servers []database.Server) (facts []string) {
	for _, s := range servers {
		state := fmt.Sprintf("replica, %d bytes behind", s.Behind)
		switch {
		case !s.Up:
			state = "unreachable"
		case s.Primary:
			state = "primary"
		case s.Behind < 0:
			state = "replica"
		}
		facts = append(facts, strings.TrimSuffix(filepath.Base(s.Host), ":5432")+": "+state)
	}
	if servers == nil {
		facts = append(facts, "no replicas")
	}
	return facts
}

// shard handles the buttons of the shards.
func (s *Server) shard(ctx context.Context, action, number string) error {
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || n > database.MaxShards {
		return fmt.Errorf("invalid shard %q; use 1 to %d", number, database.MaxShards)
	}
	if action == "add-shard" {
		err = s.stack.Reshard(s.ctx, n) // continues if the page is closed
	} else {
		err = s.stack.Database().SetOffline(ctx, n, action == "stop-shard")
	}
	if err == nil {
		s.note(map[string]string{"add-shard": "added", "stop-shard": "taken offline", "start-shard": "brought online"}[action], fmt.Sprint("shard-", n))
	}
	return err
}
