package ops

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
)

// probed is how the writes of one second went.
type probed struct {
	done, failed int
	slowest      time.Duration
	began        bool          // an outage has begun
	outage       time.Duration // how long the one was that has ended; 0: none has
}

// probes write all over the key space all the time, as a clock that shows when the
// cache cannot be written.
type probes struct {
	mu      sync.Mutex // guards what follows
	now     probed
	first   time.Time    // failed write of the outage that lasts
	failing map[int]bool // keys whose last write failed: the outage lasts while there are any
}

const (
	probeEvery = 40 * time.Millisecond
	probeKeys  = 64
)

func (p *probes) run(ctx context.Context, c *client.Client) {
	tick := time.NewTicker(probeEvery)
	defer tick.Stop()
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		key := p.choose(turn)
		began := time.Now()
		try, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		err := c.Set(try, fmt.Sprintf("ops:probe:%d", key), []byte("tick"), time.Minute)
		cancel()
		if ctx.Err() == nil {
			p.add(key, began, err)
		}
	}
}

// choose gives the keys in turn, and every other time one that fails, if there is one: so an end of
// the outage is soon seen.
func (p *probes) choose(turn int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if turn%2 == 0 {
		for key := range p.failing {
			return key
		}
	}
	return turn % probeKeys
}

func (p *probes) add(key int, began time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.done++
	p.now.slowest = max(p.now.slowest, time.Since(began))
	if err != nil {
		p.now.failed++
		if len(p.failing) == 0 {
			p.first, p.failing, p.now.began = began, map[int]bool{}, true
		}
		p.failing[key] = true
		return
	}
	if p.failing[key] {
		if delete(p.failing, key); len(p.failing) == 0 {
			p.now.outage = time.Since(p.first)
		}
	}
}

func (p *probes) take() probed {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now
	p.now = probed{}
	return now
}

// visitors ask for pages of the site, at a rate that can be changed.
type visitors struct {
	rate atomic.Int64 // pages a second
	site func(nearest int) (url string, t http.RoundTripper)

	// The front counts the failed pages that pass through it. With GeoDNS, the visitors count their own.
	counts bool
	failed atomic.Int64

	mu  sync.Mutex // guards now
	now visits
}

func (v *visitors) take() visits {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := v.now
	v.now = visits{}
	return now
}

// visitorsAtFirst are there before anybody has chosen: the stages are compared by them.
const visitorsAtFirst = 100

// visitorCount is how many there are: at most so many pages are under way.
const visitorCount = 8

func (v *visitors) run(ctx context.Context, photos int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for i := range visitorCount {
		wg.Go(func() {
			var b visitor
			b.url, b.transport = v.site(1 + i%4/3) // a quarter are nearest to region 2
			z := rand.NewZipf(rand.New(rand.NewPCG(rand.Uint64(), 1)), 1.1, 1, uint64(photos-1))
			for {
				pause := 200 * time.Millisecond
				if rate := v.rate.Load(); rate > 0 {
					v.get(ctx, b, z.Uint64()+1)
					pause = time.Duration(rand.Int64N(2 * visitorCount * int64(time.Second) / rate))
				}
				select {
				case <-ctx.Done():
					return
				case <-time.After(pause):
				}
			}
		})
	}
}

var searches = []string{"sea", "mist", "night", "mountains", "snow", "forest", "lagos"}

func (v *visitors) get(ctx context.Context, b visitor, photo uint64) {
	path := fmt.Sprintf("/photo/%d", photo)
	switch rand.IntN(10) {
	case 0:
		path = "/"
	case 1:
		path = "/search?q=" + searches[rand.IntN(len(searches))]
	}
	if photo <= 10 && rand.IntN(3) == 0 { // only a few images, because rendering them all would distort the page latencies
		v.download(ctx, b, fmt.Sprintf("/img/%d/s.jpg?v=1", photo))
	}
	began := time.Now()
	if !v.download(ctx, b, path) {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.now.pages++
	v.now.took.add(time.Since(began))
}

func (v *visitors) download(ctx context.Context, b visitor, path string) (ok bool) {
	a, err := browser.New(b.url, b.transport).Get(ctx, path) // without cookies, so that each page is a new visitor's
	if v.counts && ctx.Err() == nil && (err != nil || a.Status >= http.StatusInternalServerError) {
		v.failed.Add(1)
	}
	return err == nil && a.Status == http.StatusOK
}

// visitor is the way from one network to the site.
type visitor struct {
	url       string
	transport http.RoundTripper
}

// tally counts reads of the eviction load.
type tally struct{ hits, reads int }

// exercise reads more than the cache can hold, some of it often, some in long
// sequences: what one policy keeps and another loses.
type exercise struct {
	on atomic.Bool

	mu  sync.Mutex // guards now
	now tally
}

const (
	exerciseValue   = 24 << 10
	exerciseIDs     = 9000
	exerciseReaders = 2
	exercisePause   = 10 * time.Millisecond
)

func (e *exercise) take() tally {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.now
	e.now = tally{}
	return now
}

func (e *exercise) run(ctx context.Context, c *client.Client) {
	k := client.NewCache(c, "exercise", client.Raw(), client.Policy{TTL: time.Hour, OnDown: client.Fail()})
	value := make([]byte, exerciseValue)
	load := func(context.Context) (client.Loaded[[]byte], error) { return client.Loaded[[]byte]{Value: value}, nil }
	var wg sync.WaitGroup
	defer wg.Wait()
	for reader := range exerciseReaders {
		wg.Go(func() {
			next := ids(uint64(reader))
			for ctx.Err() == nil {
				if e.on.Load() {
					_, meta, err := k.GetOrLoad(ctx, next(), load)
					e.count(meta.Source, err)
				}
				select {
				case <-ctx.Done():
				case <-time.After(exercisePause):
				}
			}
		})
	}
}

func (e *exercise) count(from client.Source, err error) {
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.now.reads++
	if from == client.FromServer {
		e.now.hits++
	}
}

// ids gives a Zipf-like choice, and now and then a walk through ids in order.
func ids(seed uint64) func() string {
	r := rand.New(rand.NewPCG(seed, 5))
	z := rand.NewZipf(r, 1.05, 8, exerciseIDs-1)
	walk, at := 0, 0
	return func() string {
		if walk == 0 && r.IntN(400) == 0 {
			walk, at = 300, r.IntN(exerciseIDs)
		}
		if walk > 0 {
			walk--
			at = (at + 1) % exerciseIDs
			return fmt.Sprintf("w%d", at)
		}
		return fmt.Sprintf("z%d", z.Uint64())
	}
}
