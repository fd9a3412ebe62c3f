package drill

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
)

// readthrough reads photo pages as people do, few of them often, and compares what
// the database was asked with what it is asked for the same pages without a cache.
func readthrough(r *run) error {
	const photos, visitors = 1000, 8
	requests := r.some(15000)
	zipf := func(n int, header ...string) error {
		return inParallel(visitors, visitors, func(v int) error {
			z := rand.NewZipf(rand.New(rand.NewPCG(3, uint64(v))), 1.1, 1, photos-1)
			for range n / visitors {
				a, err := r.ask("GET", r.stack.URL(), fmt.Sprintf("/photo/%d", z.Uint64()+1), "", nil, header...)
				if err == nil && a.status != http.StatusOK {
					err = fmt.Errorf("a photo page returned HTTP status %d", a.status)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}

	before, err := r.figures()
	if err != nil {
		return err
	}
	bare := r.some(2000)
	if err := zipf(bare, "X-Bypass", "1"); err != nil {
		return err
	}
	between, err := r.figures()
	if err != nil {
		return err
	}
	perPage := float64(between.Database.Reads-before.Database.Reads) / float64(bare)
	if r.short { // a tenth of the load cannot pay for the first look at a photo
		if err := zipf(requests); err != nil {
			return err
		}
		if between, err = r.figures(); err != nil {
			return err
		}
	}
	if err := zipf(requests); err != nil {
		return err
	}
	after, err := r.figures()
	if err != nil {
		return err
	}

	reads := after.Database.Reads - between.Database.Reads
	saved := 100 * (1 - float64(reads)/(perPage*float64(requests)))
	hits := ratio(between, after)
	r.note("page views (Zipf over 1,000 photos)", requests)
	r.note("database reads per page without the cache", fmt.Sprintf("%.2f", perPage))
	r.note("total database reads with the cache", reads)
	r.note("reads served by the near cache", after.Cache.NearHits-between.Cache.NearHits)
	r.note("p50 read latency, cache / database", fmt.Sprintf("%s / %s", r.latency(false), r.latency(true)))
	r.hold("hit ratio", fmt.Sprintf("%.1f %%", hits), "at least 90 %", hits >= 90)
	r.hold("database reads saved", fmt.Sprintf("%.1f %%", saved), "at least 90 %", saved >= 90)
	return nil
}

// latency is the median of reads of the first web server.
func (r *run) latency(loaded bool) string {
	f, err := r.figuresOf(0)
	if err != nil {
		return err.Error()
	}
	if loaded {
		return short(f.Shop.Loaded.P50).String()
	}
	return f.Shop.Cached.P50.String()
}

// stampede has a thousand ask for one photo that no cache has, and for one that
// does not exist.
func stampede(r *run) error {
	const crowd = 1000
	for round := range 3 {
		if err := r.crowd(crowd, fmt.Sprintf("/api/photo/%d", 100+round), http.StatusOK, "one photo"); err != nil {
			return err
		}
		if err := r.crowd(crowd, fmt.Sprintf("/api/photo/%d", 900100+round), http.StatusNotFound, "a missing photo"); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) crowd(n int, path string, want int, what string) error {
	before, err := r.figures()
	if err != nil {
		return err
	}
	var right atomic.Int64
	err = together(n, func(int) error {
		a, err := r.get(path)
		if err == nil && a.status == want {
			right.Add(1)
		}
		return err
	})
	if err != nil {
		return err
	}
	after, err := r.figures()
	if err != nil {
		return err
	}
	reads := after.Database.Reads - before.Database.Reads
	r.hold("correct replies for "+what, fmt.Sprintf("%d/%d", right.Load(), n), "all", right.Load() == int64(n))
	r.hold("  database queries", reads, "1", reads == 1)
	return nil
}
