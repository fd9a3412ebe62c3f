package ops

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// policies are those that the page offers.
var policies = []string{"allkeys-adaptive", "allkeys-lru", "allkeys-lfu", "allkeys-wtinylfu", "allkeys-gdsf", "allkeys-fifo", "allkeys-random"}

// do is a button.
func (s *Server) do(w http.ResponseWriter, r *http.Request) {
	action, target := r.FormValue("action"), r.FormValue("target")
	s.mu.Lock()
	growing := s.growing
	s.mu.Unlock()
	if growing && (action == "kill" || action == "kill-region") {
		http.Error(w, "a stage is being added, and it needs all processes; wait for it to finish", http.StatusBadRequest)
		return
	}

	var err error
	switch action {
	case "kill", "restart":
		err = s.process(action, target)
	case "kill-region", "start-region":
		err = s.region(action, target)
	case "add-shard", "stop-shard", "start-shard":
		err = s.shard(r.Context(), action, target)
	case "next":
		err = s.next(target)
	case "policy":
		err = s.setPolicy(r.Context(), target)
	case "visitors":
		err = s.setVisitors(target)
	case "burst":
		err = s.burst()
	case "exercise":
		s.exercise.on.Store(target == "on")
	default:
		err = fmt.Errorf("unknown action %q", action)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s *Server) process(action, name string) error {
	i := slices.IndexFunc(s.killable(), func(p *stack.Process) bool { return p.Name == name })
	if i < 0 {
		return fmt.Errorf("unknown process %q", name)
	}
	p := s.killable()[i]
	s.note(action+"ed", name)
	if action == "kill" {
		p.Kill()
		<-p.Done()
		return nil
	}
	if p.Running() { // rolled: it hands over before it ends
		s.work.Go(func() { s.roll(p) })
		return nil
	}
	return p.Start()
}

// killable are all but the front, which this page comes through.
func (s *Server) killable() []*stack.Process { return s.stack.All() }

// region kills all of a region, or brings it back.
func (s *Server) region(action, number string) error {
	n, err := strconv.Atoi(number)
	if s.stack.Regions() < 2 {
		return errors.New("cannot stop or start a region until the site has two regions")
	}
	if err != nil || n < 1 || n > s.stack.Regions() {
		return fmt.Errorf("invalid region %q; use 1 or 2", number)
	}
	if action == "kill-region" {
		s.note("killed", "region "+number)
		s.stack.KillRegion(n)
		return nil
	}
	s.note("started", "region "+number)
	s.work.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, 2*time.Minute)
		defer cancel()
		err := s.stack.StartRegion(ctx, n)
		s.mu.Lock()
		defer s.mu.Unlock()
		if err != nil {
			s.tell("bad", "cannot start region %d: %v", n, err)
			return
		}
		s.tell("good", "region %d has resynced its sessions and is serving visitors again", n)
	})
	return nil
}

func (s *Server) note(what, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trouble = "" // it may name this process
	s.tell("act", "%s %s", name, what)
}

func (s *Server) roll(p *stack.Process) {
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	defer cancel()
	err := p.Stop(ctx)
	if err == nil {
		err = p.Start()
	}
	if err != nil && s.ctx.Err() == nil {
		s.log.Warn("cannot restart a process", "err", err)
	}
}

func (s *Server) setPolicy(ctx context.Context, name string) error {
	if !slices.Contains(policies, name) {
		return fmt.Errorf("unknown eviction policy %q; use one of %s", name, strings.Join(policies, ", "))
	}
	var failed error
	taken := false
	for _, n := range s.nodes() {
		if err := n.SetPolicy(ctx, s.stack.CacheDB(), name); err != nil {
			failed = err
		} else {
			taken = true
		}
	}
	if !taken { // a node that is down hears of it from the others when it is back
		if failed == nil {
			failed = errors.New("the site has no cache yet")
		}
		return fmt.Errorf("cannot set the eviction policy: %w", failed)
	}
	return nil
}

func (s *Server) setVisitors(rate string) error {
	const most = 500
	n, err := strconv.ParseInt(rate, 10, 64)
	if err != nil || n < 0 || n > most {
		return fmt.Errorf("invalid rate %q; use 0 to %d visitors per second", rate, most)
	}
	s.visitors.rate.Store(n)
	return nil
}
