package stack

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/front"
)

// Weights are the regions' parts of new visitors, in percent.
func Weights() []int { return []int{70, 30} }

// sessions begins the keys that are copied between regions. Whatever else is in a cache,
// each region loads from its own database.
const sessions = access.Sessions

// Regions is how many there are.
func (s *Stack) Regions() int {
	regions := 0
	for _, p := range s.Webs() {
		regions = max(regions, p.Region)
	}
	return regions
}

// route tells the front the web servers. A region that is being prepared gets visitors only
// when no other answers.
func (s *Stack) route() error {
	s.mu.Lock()
	preparing := s.preparing
	s.mu.Unlock()
	var regions []front.Region
	for n := 1; n <= s.Regions(); n++ {
		r := front.Region{Name: strconv.Itoa(n), Weight: Weights()[n-1]}
		if n == preparing && s.Regions() > 1 {
			r.Weight = 0
		}
		for _, p := range s.In(n, roleWeb) {
			r.Servers = append(r.Servers, p.Addr)
		}
		for _, p := range s.In(n, roleEdge) {
			r.Edge = p.Addr
		}
		regions = append(regions, r)
	}
	return front.WriteRoutes(s.routes(), regions)
}

// prepare keeps visitors from a region, if there is another, or from none.
func (s *Stack) prepare(region int) error {
	s.mu.Lock()
	s.preparing = region
	s.mu.Unlock()
	return s.route()
}

// Mirror is how a region's sessions get to another.
type Mirror struct {
	Lag    time.Duration // the other one lacks what was written so long ago
	ToSend int64         // keys, at most
	Fault  string        // why nothing is sent
}

// mirrorSessions adds the mirrors that are missing, and waits until the regions have each other's sessions.
func (s *Stack) mirrorSessions(ctx context.Context) error {
	regions := s.Regions()
	if regions < 2 {
		return nil
	}
	for from := 1; from <= regions; from++ {
		if err := s.addMirror(ctx, from); err != nil {
			return err
		}
	}
	const moments = 5 // a mirror that has just begun does not know yet what it has to send
	calm, behind, last := 0, 1, errors.New("no response yet")

	// A busy site always has something to send, because tag invalidations are mirrored too. So it is enough that
	// the writes up to this time have arrived. The extra second lets every node start its part of a new mirror.
	upTo := time.Now().Add(time.Second)
	err := until(ctx, "sessions to be mirrored", func() bool {
		calm++
		for from := 1; from <= regions; from++ {
			var m Mirror
			allowed := time.Since(upTo)
			if m, last = s.MirrorOf(ctx, from); last != nil || m.ToSend > 0 && m.Lag > allowed || m.Fault != "" {
				calm, behind, last = 0, from, mirrorError(m, last)
				return false
			}
		}
		return calm >= moments
	})
	if err != nil && last != nil {
		return fmt.Errorf("%w from region %d: %w", err, behind, last)
	}
	return err
}

// mirrorError explains why a mirror has not caught up, given the results of MirrorOf.
func mirrorError(m Mirror, err error) error {
	switch {
	case err != nil:
		return err
	case m.Fault != "":
		return errors.New(m.Fault)
	}
	return fmt.Errorf("up to %d keys are still unsent", m.ToSend)
}

func mirrorName(to int) string { return "region-" + strconv.Itoa(to) }

// addMirror has a region copy its sessions to the other, unless it does.
func (s *Stack) addMirror(ctx context.Context, from int) error {
	to := s.Other(from)
	w, err := s.NewWatch(s.In(from, roleNode)[0].Addr)
	if err != nil {
		return err
	}
	defer w.Close()
	login, err := s.mirrorLogin()
	if err != nil {
		return err
	}
	return untilSuccess(ctx, fmt.Sprintf("region %d to start mirroring sessions to region %d", from, to), func() error {
		if _, err := w.Mirror(ctx, to); err == nil {
			return nil
		}
		_, err := w.Do(ctx, append([]any{"MIRROR", "ADD", mirrorName(to), strings.TrimPrefix(s.Cache(to), s.Scheme()), "PREFIX", sessions}, login...)...)
		return err
	})
}

// MirrorOf tells how far a region's mirror is, by any of its nodes that answers.
func (s *Stack) MirrorOf(ctx context.Context, from int) (m Mirror, err error) {
	err = errors.New("the region has no cache nodes")
	for _, p := range s.In(from, roleNode) {
		var w *Watch
		if w, err = s.NewWatch(p.Addr); err != nil {
			return m, err
		}
		m, err = w.Mirror(ctx, s.Other(from))
		w.Close()
		if err == nil {
			return m, nil
		}
	}
	return m, err
}

// Other is the region that is not this one.
func (s *Stack) Other(region int) int { return s.Regions() + 1 - region }

// Mirror asks the node how far the copies in another region are.
func (w *Watch) Mirror(ctx context.Context, to int) (m Mirror, err error) {
	v, err := w.Do(ctx, "MIRROR", "LIST")
	if err != nil {
		return m, err
	}
	list, err := v.Array()
	if err != nil {
		return m, err
	}
	for _, one := range list {
		figures, err := one.Map()
		if err != nil {
			return m, err
		}
		if name, _ := figures["name"].Text(); name != mirrorName(to) {
			continue
		}
		lag, err := figures["lag-ms"].Int()
		m.Lag = time.Duration(lag) * time.Millisecond
		m.ToSend, _ = figures["to-send"].Int()
		m.Fault, _ = figures["fault"].Text()
		return m, err
	}
	return m, fmt.Errorf("the cache has no mirror named %q", mirrorName(to))
}

// InRegion are all processes of a region, with its server of a PostgreSQL of one's own.
func (s *Stack) InRegion(region int) []*Process {
	return slices.DeleteFunc(s.All(), func(p *Process) bool { return p.Region != region })
}

// KillRegion ends all that a region has, as the loss of a data centre would.
func (s *Stack) KillRegion(region int) {
	list := s.InRegion(region)
	for _, p := range list {
		p.Kill()
	}
	for _, p := range list {
		<-p.Done()
	}
}

// StartRegion brings a region back. Visitors come when it has the sessions of the others.
func (s *Stack) StartRegion(ctx context.Context, region int) error {
	if err := s.prepare(region); err != nil {
		return err
	}
	for _, p := range s.InRegion(region) {
		if err := p.Start(); err != nil {
			return err
		}
	}
	if len(s.Databases()) > 0 {
		if err := s.WaitDatabase(ctx); err != nil {
			return err
		}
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
	if err := s.WaitPages(ctx); err != nil {
		return err
	}
	return s.waitDNS(ctx)
}
