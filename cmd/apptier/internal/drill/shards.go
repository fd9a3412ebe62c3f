package drill

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// shards enters the last stage and adds a shard while visitors browse and buy. It then takes a shard offline.
func shards(r *run) error {
	db := r.stack.Database()
	cookie, err := r.signIn(database.HandleOf(0), "")
	if err = cmp.Or(err, r.overfill()); err != nil {
		return err
	}
	for photo := range int64(r.stack.Photos()) {
		if err := db.Restock(r.ctx, 1+photo, 100_000); err != nil {
			return err
		}
	}
	s := &sales{cookie: cookie, photos: map[string]int64{}}
	l := r.visitors(6, func(v, turn int) wish {
		photo := int64(1 + (v*40+turn/3*7)%r.stack.Photos())
		if turn%3 == 0 {
			return wish{path: fmt.Sprint("/photo/", photo)}
		}
		return s.buy(photo, fmt.Sprint(v, "-", turn/3)) // sent twice, like a double click
	}, 20*time.Millisecond)
	defer l.stop()
	r.awaitRequests(l, r.some(1500))
	if err := r.stack.Grow(r.ctx); err != nil {
		return err
	}
	r.awaitRequests(l, r.some(1500))
	before, err := db.Locations(r.ctx)
	if err = cmp.Or(err, r.checkBalance(), r.stack.Reshard(r.ctx, 4)); err != nil {
		return err
	}
	r.awaitRequests(l, r.some(1500))
	l.stop()
	l.report(r)
	after, err := db.Locations(r.ctx)
	var moved float64
	for photo, shard := range before {
		if after[photo] != shard {
			moved += 100 / float64(len(before))
		}
	}
	r.hold("photos moved by adding a fourth shard", fmt.Sprintf("%.1f %%", moved), "20 to 30 %", math.Abs(moved-25) <= 5)
	return cmp.Or(err, r.checkBalance(), r.shardOutage(s, after), s.check(r))
}

// sales records the purchases that must succeed.
type sales struct {
	cookie string // of user 1

	mu     sync.Mutex
	photos map[string]int64 // by request
}

func purchase(cookie string, photo int64, request string) wish {
	return wish{fmt.Sprintf("/photo/%d/buy", photo), cookie, url.Values{"request": {"drill-purchase-no-" + request}}}
}

func (s *sales) buy(photo int64, request string) wish {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := purchase(s.cookie, photo, request)
	s.photos[w.form.Get("request")] = photo
	return w
}

// check looks up every order, and counts the rows in all databases.
func (s *sales) check(r *run) error {
	var found, stored int64
	for request, photo := range s.photos {
		there, err := r.stack.Database().Ordered(r.ctx, "1:"+request, photo)
		if err != nil {
			return err
		}
		if there {
			found++
		}
	}
	list, err := r.stack.Database().Shards(r.ctx)
	for _, shard := range list {
		stored, err = stored+shard.Orders, cmp.Or(err, shard.Err)
	}
	r.hold("orders placed, found and stored", fmt.Sprintf("%d, %d, %d", len(s.photos), found, stored), "equal numbers", found == int64(len(s.photos)) && stored == found)
	return err
}

// rowShares returns each database's percentage of all photos and orders. The main database is first.
func (r *run) rowShares() (shares []float64, err error) {
	list, err := r.stack.Database().Shards(r.ctx)
	var total int64
	for _, s := range list {
		total, err = total+s.Photos+s.Orders, cmp.Or(err, s.Err)
	}
	for _, s := range list {
		shares = append(shares, 100*float64(s.Photos+s.Orders)/float64(total))
	}
	return shares, err
}

func (r *run) largestShare() (largest float64, err error) {
	shares, err := r.rowShares()
	for _, share := range shares {
		largest = max(largest, share)
	}
	return largest, err
}

func (r *run) checkBalance() error {
	shares, err := r.rowShares()
	if err != nil {
		return err
	}
	count, worst := len(shares)-1, 0.0
	for _, share := range shares[1:] {
		worst = max(worst, math.Abs(share*float64(count)-100))
	}
	r.hold(fmt.Sprintf("size imbalance across %d shards", count), fmt.Sprintf("%.1f %%", worst), "at most 20 %", worst <= 20 && shares[0] == 0)
	return nil
}

// shardOutage takes shard 1 offline, and then buys and views photos of all shards in one region.
func (r *run) shardOutage(s *sales, locations map[int64]int) error {
	const down = 1
	photos := int64(min(r.some(400), r.stack.Photos()))
	if err := r.awaitOutboxes(); err != nil {
		return err
	}
	for photo := int64(1); photo <= photos; photo++ {
		if _, err := r.getIn(1, fmt.Sprint("/photo/", photo)); err != nil {
			return err
		}
	}
	if err := r.stack.Database().SetOffline(r.ctx, down, true); err != nil {
		return err
	}
	var offline, refused, sold, served int64
	pages := []string{"/", "/login", "/search?q=mist"} // not cached, so they show the photos of the other shards
	for photo := int64(1); photo <= photos; photo++ {
		request := fmt.Sprint("outage-", photo)
		if pages = append(pages, fmt.Sprint("/photo/", photo)); locations[photo] == down {
			offline++
			if a, _ := r.grant(purchase(s.cookie, photo, request)); a.status == http.StatusServiceUnavailable {
				refused++
			}
		} else if a, _ := r.grant(s.buy(photo, request)); a.bought() {
			sold++
		}
	}
	for _, path := range pages {
		if _, err := r.getIn(1, path); err == nil {
			served++
		}
	}
	all := func(what string, n, of int64) { r.hold(what, fmt.Sprintf("%d of %d", n, of), "all", n == of && n > 0) }
	all("purchases refused by the offline shard", refused, offline)
	all("purchases completed by the other shards", sold, photos-offline)
	all("pages served during the outage", served, int64(len(pages)))
	return r.stack.Database().SetOffline(r.ctx, down, false)
}

// awaitOutboxes waits until all regions have applied the invalidations of all shards, also in their near caches.
func (r *run) awaitOutboxes() error {
	for {
		list, err := r.stack.Database().Shards(r.ctx)
		var pending int64
		for _, s := range list {
			pending += s.Outbox
		}
		if sleep(r.ctx, shop.MaxStale); err != nil || pending == 0 {
			return err
		}
	}
}
