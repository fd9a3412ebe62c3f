package stack

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Stage is one idea by which the site grows.
type Stage struct {
	Name string
	Adds string // what was added, and what it is for, in a sentence or two

	nodes, webs, edges int  // in each region
	workers            bool // as many in each region as its backlog needs
	regions            int  // more than one need caches of their own
	shards             int  // of the database, shared by the regions
	own                bool // it is about nodes of the embedded cluster
}

// Stages are the way from one server to the full site. Each begins with what the one before
// it has.
func Stages() []Stage {
	return []Stage{
		{Name: "One server", webs: 1, regions: 1,
			Adds: "One web server and its database. Every page queries the database."},
		{Name: "A cache", nodes: 1, webs: 1, regions: 1,
			Adds: "A cache stores query results, so most pages need no database query."},
		{Name: "Two web servers", nodes: 1, webs: 2, regions: 1,
			Adds: "The load balancer spreads requests over two web servers. Kill or restart one, and the other takes over."},
		{Name: "Three cache nodes", nodes: 3, webs: 2, regions: 1, own: true,
			Adds: "Sessions have three replicas, and cached values have two. Kill a node, and users stay signed in."},
		{Name: "Workers", nodes: 3, webs: 2, workers: true, regions: 1,
			Adds: "Workers process uploads from a queue in the cache, so visitors do not wait for image processing. Their number follows the backlog."},
		{Name: "A second region", nodes: 3, webs: 2, workers: true, regions: 2, own: true,
			Adds: "A second region runs a copy of the site, with mirrored sessions. Kill one region, and its visitors move to the remaining region."},
		{Name: "A CDN", nodes: 3, webs: 2, workers: true, edges: 1, regions: 2,
			Adds: "A CDN edge server in each region serves images and static files from the cache. Kill the edge, and the web servers take over."},
		{Name: "Database shards", nodes: 3, webs: 2, workers: true, edges: 1, regions: 2, shards: 3,
			Adds: "Photos and their orders move to three databases. Take one offline, and the others keep selling."},
	}
}

// The numbers of the stages that add the second region and the CDN.
const (
	StageRegions = 6
	StageCDN     = 7
)

// ErrSharedCache means that the second region was requested together with an external cache.
var ErrSharedCache = errors.New("two regions cannot share an external cache; omit --cache")

// stageOfDrills has what most drills are about: two web servers and three cache nodes.
const stageOfDrills = 4

// Stage is the number of the stage that was reached, from 1.
func (s *Stack) Stage() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stage
}

// Next is the number of the stage that Grow leads to, or 0. A cache from outside gets no
// more nodes.
func (s *Stack) Next() int {
	for i, stage := range Stages() {
		if i >= s.Stage() && (s.options.Cache == "" || !stage.own) {
			return i + 1
		}
	}
	return 0
}

// Grow adds what the next stage has, while visitors are served. It changes nothing if a process is down,
// and fails if one stops meanwhile. The next call then completes the stage. Only one call may run at a time.
func (s *Stack) Grow(ctx context.Context) error {
	next := s.Next()
	if next == 0 {
		return fmt.Errorf("cannot scale the site further: stage %d is the last stage", s.Stage())
	}

	// A stage waits for every process, so it could not be completed.
	if down := s.stopped(); len(down) > 0 {
		return fmt.Errorf("%w; start %s first", errStopped, strings.Join(down, ", "))
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(s.waitStopped(ctx)) }()
	err := s.reach(ctx, next)
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, errStopped) {
		return cause
	}
	return err
}

var errStopped = errors.New("a stage needs all processes to be running")

// stopped returns the names of the processes that should run, but do not.
func (s *Stack) stopped() (names []string) {
	for _, p := range s.All() {
		if !p.Running() && !p.Retired() {
			names = append(names, p.Name)
		}
	}
	return names
}

// waitStopped returns errStopped when a process has been down in two checks, because a restart takes only a moment.
func (s *Stack) waitStopped(ctx context.Context) error {
	for {
		before := s.stopped()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
		if down := slices.DeleteFunc(s.stopped(), func(name string) bool { return !slices.Contains(before, name) }); len(down) > 0 {
			return fmt.Errorf("%w; start %s, and add the stage again", errStopped, strings.Join(down, ", "))
		}
	}
}

func stageNumbered(number int) (Stage, error) {
	if number < 1 || number > len(Stages()) {
		return Stage{}, fmt.Errorf("invalid stage %d; use 1 to %d", number, len(Stages()))
	}
	return Stages()[number-1], nil
}

// reach starts what a stage has and does not run yet.
func (s *Stack) reach(ctx context.Context, number int) error {
	want, old := Stages()[number-1], s.Webs()
	if err := s.recordLayout(want); err != nil {
		return err
	}
	if s.options.Cache != "" {
		if number == StageRegions {
			return ErrSharedCache
		}
		want.regions = 1
	}
	added := 0 // the region that this stage adds
	if want.regions > s.Regions() {
		added = want.regions
	}
	s.mu.Lock()
	firstCache := s.stage <= 1 && want.nodes > 0 // also if an earlier attempt has failed
	s.cached = want.nodes > 0
	s.mu.Unlock()
	if err := s.startProcesses(want); err != nil {
		return err
	}
	if err := s.prepare(added); err != nil {
		return err
	}
	if err := s.WaitCache(ctx); err != nil {
		return err
	}
	if err := s.mirrorSessions(ctx); err != nil {
		return err
	}
	if err := s.prepare(0); err != nil {
		return err
	}
	if err := s.update(ctx, old, firstCache); err != nil {
		return err
	}
	if err := s.WaitPages(ctx); err != nil {
		return err
	}
	if err := s.startGeoDNS(ctx); err != nil {
		return err
	}
	if err := s.waitDNS(ctx); err != nil {
		return err
	}
	if err := s.Reshard(ctx, want.shards); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stage = number
	return nil
}

// startProcesses starts the nodes, web servers, edges and workers that a stage adds.
func (s *Stack) startProcesses(want Stage) error {
	for region := 1; region <= want.regions; region++ {
		if err := s.startNodes(region, want.nodes); err != nil {
			return err
		}
	}

	for region := 1; region <= want.regions; region++ {
		err := firstError(s.startWebs(region, want.webs), s.fill(region, roleEdge, want.edges, edgePort, s.edgeArgs))
		if err == nil && want.workers {
			err = s.startWorkers(region)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// update tells web servers what has changed. More cache nodes they find by themselves, and
// need the addresses for their next start only; for their first cache they are restarted,
// one after the other, so that the front always has one to ask.
func (s *Stack) update(ctx context.Context, webs []*Process, restart bool) error {
	for _, p := range webs {
		p.setArgs(s.webArgs(p.Region, p.Name, p.Addr))
		if !restart {
			continue
		}
		roll := func() error {
			if err := p.Stop(ctx); err != nil {
				return err
			}
			if err := p.Start(); err != nil {
				return err
			}
			return s.WaitWeb(ctx, p)
		}
		if len(webs) == 1 {
			if err := s.standIn(ctx, roll); err != nil {
				return err
			}
		} else if err := roll(); err != nil {
			return err
		}
	}
	return nil
}

// standIn has another web server serve while the only one is away.
func (s *Stack) standIn(ctx context.Context, meanwhile func() error) (err error) {
	at, err := s.FreePort(0)
	if err != nil {
		return err
	}
	const name = "stand-in"
	p, err := s.launch(Spec{Role: roleWeb, Name: name, Addr: local(at), Args: s.webArgs(1, name, local(at))})
	if err != nil {
		return err
	}
	defer func() {
		err = firstError(err, p.Stop(ctx))
		s.forget(p)
		err = firstError(err, s.route())
	}()
	if err := s.route(); err != nil {
		return err
	}
	if err := s.WaitWeb(ctx, p); err != nil {
		return err
	}
	return meanwhile()
}
