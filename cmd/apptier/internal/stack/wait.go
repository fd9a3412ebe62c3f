package stack

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/front"
	"github.com/cachedserver/cached/internal/errtext"
)

// poll is how often something that is waited for is looked at.
const poll = 50 * time.Millisecond

// until waits for ok, or says what was waited for in vain.
func until(ctx context.Context, what string, ok func() bool) error {
	for !ok() {
		select {
		case <-ctx.Done():
			return errtext.WaitingFor(what, ctx.Err())
		case <-time.After(poll):
		}
	}
	return nil
}

// untilSuccess retries try until it succeeds. If ctx ends first, the error includes the last failure.
func untilSuccess(ctx context.Context, what string, try func() error) error {
	var last error
	err := until(ctx, what, func() bool {
		err := try()
		if ctx.Err() == nil { // an interrupted attempt would hide the real cause
			last = err
		}
		return err == nil
	})
	if err != nil && last != nil {
		return errtext.Reword(err, "%v. Last error: %v", err, last)
	}
	return err
}

// WaitPages waits until all web servers, workers and the front answer, and the web servers
// have reached the cache. One from outside may not be there: pages do without.
func (s *Stack) WaitPages(ctx context.Context) error {
	for _, p := range append(s.Webs(), s.Workers()...) {
		if err := s.waitHTTP(ctx, p, "/internal/health"); err != nil {
			return err
		}
	}
	if err := s.waitReached(ctx); err != nil && (len(s.Nodes()) > 0 || ctx.Err() != nil) {
		return err
	}
	if err := s.waitFront(ctx, append(s.Webs(), s.Edges()...)...); err != nil {
		return err
	}
	return s.waitHTTP(ctx, s.Front, "/search")
}

// waitReached waits until all web servers reach the cache; a web server tries four
// times a second.
func (s *Stack) waitReached(ctx context.Context) error {
	if len(s.Nodes()) == 0 {
		bounded, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		ctx = bounded
	}
	for _, p := range append(s.Webs(), s.Edges()...) {
		if err := s.waitHTTP(ctx, p, "/internal/ready"); err != nil {
			return err
		}
	}
	return nil
}

func (s *Stack) waitHTTP(ctx context.Context, p *Process, path string) error {
	c := &http.Client{Timeout: 2 * time.Second}
	defer c.CloseIdleConnections()
	err := until(ctx, p.Name+" to respond", func() bool {
		if p.Retired() {
			return true
		}
		resp, err := c.Get("http://" + p.Addr + path)
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	if err != nil {
		return fmt.Errorf("%w; process output:\n%s", err, p.LogTail())
	}
	return nil
}

// waitFront waits until the front gives requests to the web servers.
func (s *Stack) waitFront(ctx context.Context, webs ...*Process) error {
	c := &http.Client{Timeout: 2 * time.Second}
	defer c.CloseIdleConnections()
	return until(ctx, "the load balancer to detect the web servers", func() bool {
		resp, err := c.Get(s.URL() + "/internal/front")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		var f front.Figures
		if err := json.NewDecoder(resp.Body).Decode(&f); err != nil {
			return false
		}
		for _, p := range webs {
			if !f.Healthy[p.Addr] {
				return false
			}
		}
		return true
	})
}

// WaitWeb waits until a web server that was restarted answers and reaches the
// cache, and the front has seen it.
func (s *Stack) WaitWeb(ctx context.Context, p *Process) error {
	if err := s.waitHTTP(ctx, p, "/internal/ready"); err != nil {
		return err
	}
	return s.waitFront(ctx, p)
}
