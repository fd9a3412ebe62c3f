package drill

import (
	"fmt"
	"net/http"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// dnsFailover is the 6 s that the configuration in deploy/gdnsd allows, and time for the first page.
const dnsFailover = 8 * time.Second

// geoDNS lets visitors from two networks resolve the site through gdnsd, while region 1 fails and returns.
func geoDNS(r *run) error {
	var visitors [2]*browser.Browser // by nearest region
	for i := range visitors {
		visitors[i] = browser.New(r.stack.Visitor(i+1, r.http.Transport))
		if err := visitors[i].SignIn(r.ctx, database.HandleOf(i), stack.Password); err != nil {
			return err
		}
	}
	r.holdNearest("pages from the nearest region", visitors)
	if err := r.awaitMirror(1, time.Now()); err != nil {
		return err
	}

	// The region's load balancer dies too, so only DNS can move its visitors.
	killed := time.Now()
	r.stack.KillRegion(1)
	disturbed := 0
	err := r.await("DNS to move the visitors of region 1", func() bool {
		if r.signedInRegion(visitors[1]) != 2 {
			disturbed++
		}
		return r.signedInRegion(visitors[0]) == 2
	})
	if err != nil {
		return err
	}
	r.holdTime("time to fail over, still signed in", time.Since(killed), dnsFailover)
	r.hold("failed pages of the other region's visitor", disturbed, "0", disturbed == 0)

	if err := r.stack.StartRegion(r.ctx, 1); err != nil {
		return err
	}
	if err := r.await("the visitors of region 1 to return", func() bool { return r.signedInRegion(visitors[0]) == 1 }); err != nil {
		return err
	}
	r.holdNearest("the same after region 1 has returned", visitors)
	return nil
}

// signedInRegion returns the region that serves a page to a signed-in visitor, or 0 if the page fails.
func (r *run) signedInRegion(b *browser.Browser) int {
	a, err := b.Get(r.ctx, "/me")
	if err != nil || a.Status != http.StatusOK {
		return 0
	}
	return r.regionOf(a)
}

func (r *run) holdNearest(what string, visitors [2]*browser.Browser) {
	pages, nearest := r.some(1000), 0
	for i := range pages {
		if r.signedInRegion(visitors[i%2]) == 1+i%2 {
			nearest++
		}
	}
	r.hold(what, fmt.Sprintf("%d of %d", nearest, pages), "all", nearest == pages)
}
