package applications

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

const (
	// A page has two tags, whose sets both hold its name. The names are long so that tag sets
	// that are never evicted fill the cache within a few turnovers.
	pageNameSize, pageBodySize = 3000, 12000
	pageSize                   = pageBodySize + 3*pageNameSize

	sectionPages = 4 // consecutive pages that share a tag

	turnovers, warmTurnovers = 6, 2
	// turnoverTime is long compared with the margin of one second that the eviction of a tag set has.
	turnoverTime = 5 * time.Second

	// maxPointsBelowLRU is wide because the reference frees a page's tags with the page, and never reloads a popular
	// page. Laravel loses the most, because a cutoff also evicts the IDs of its tags. If tag sets are never evicted,
	// both frameworks lose at least 25 points.
	maxPointsBelowLRU = 14
)

var taggingFrameworks = [...]string{"Symfony", "Laravel"}

// pageRequest is a step of steady_app.php. It reads a page and caches it on a miss, or invalidates its section.
type pageRequest struct {
	Framework  string `json:"framework"`
	Page       int    `json:"page"`
	Section    int    `json:"section"`
	Invalidate bool   `json:"invalidate"`

	measured, hitsInLRU bool
}

// TestTaggedCachesInSteadyState lets Symfony and Laravel turn the recommended cache over several times. Neither may
// read an invalidated page, and each must hit about as often as with exact LRU in the same memory.
func TestTaggedCachesInSteadyState(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needsSymfony(t)
	needsLibrary(t, "php-laravel-framework and php-redis", "php", "-r", "require 'Illuminate/autoload.php'; new Redis();")

	const maxmemory = 32 << 20
	p := startFrameworksCluster(t, "127.0.37.", 3, maxmemory)
	capacity := p.cacheCapacity(2 * maxmemory / pageSize)
	requests := pageRequests(capacity)

	dir := folder(t, "steady_app.php")
	p.writeSettings(dir, "database.php", "database.php")
	plan, err := json.Marshal(map[string]any{
		"requests": requests, "seconds": (turnovers * turnoverTime).Seconds(), "name_size": pageNameSize, "body_size": pageBodySize,
	})
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "plan.json"), plan, 0o600))

	env := []string{"REDIS=" + p.addr(p.hosts[0]), "REDIS_PASSWORD=" + p.password("app"), "REDIS_CA=" + p.ca(), "SSL_CERT_FILE=" + p.ca()}
	outcomes := strings.Fields(run(t, dir, env, "php", "steady_app.php").wait())
	if len(outcomes) != len(requests) {
		t.Fatalf("got %d outcomes for %d requests", len(outcomes), len(requests))
	}

	for _, framework := range taggingFrameworks {
		var reads, hits, hitsInLRU, stale int
		for i, r := range requests {
			if r.Framework != framework || r.Invalidate {
				continue
			}
			if outcomes[i] == "stale" {
				stale++
			}
			if !r.measured {
				continue
			}

			reads++
			if outcomes[i] == "hit" {
				hits++
			}
			if r.hitsInLRU {
				hitsInLRU++
			}
		}

		got, want := 100*float64(hits)/float64(reads), 100*float64(hitsInLRU)/float64(reads)
		t.Logf("%s: %.1f %% of %d reads hit, and %.1f %% with exact LRU of %d pages; %d stale hits", framework, got, reads, want, capacity, stale)
		if stale > 0 || got < want-maxPointsBelowLRU {
			t.Errorf("%s: want no stale hit, and a hit ratio within %d points of LRU", framework, maxPointsBelowLRU)
		}
	}
}

// cacheCapacity returns how many pages fit in the cache. It overfills the cache with strings of their size, and clears it.
func (p *production) cacheCapacity(overfull int) int {
	p.t.Helper()
	cache, value := p.dialCache(p.hosts[0]), strings.Repeat("v", pageSize)
	for i := range overfull {
		_, err := cache.Do("SET", peer.Keys20(i), value)
		check(p.t, err)
	}

	kept := p.cachedKeys(p.hosts[0])
	if kept < overfull/8 || kept >= overfull {
		p.t.Fatalf("the cache holds %d of %d keys, want it to be full", kept, overfull)
	}
	_, err := cache.Do("FLUSHDB")
	check(p.t, err)
	return kept
}

// pageRequests returns requests that turn over an exact LRU cache of the given number of pages, with their outcome there.
func pageRequests(capacity int) (requests []pageRequest) {
	random := rand.New(rand.NewPCG(1, 2))
	popularity := rand.NewZipf(random, 1.1, 10, 1_000_000)

	var lru []int // the most recently used page is last
	for stored := 0; stored < turnovers*capacity; {
		page := int(popularity.Uint64())
		r := pageRequest{Page: page, Section: page / sectionPages, Invalidate: random.IntN(100) == 0, measured: stored >= warmTurnovers*capacity}
		r.Framework = taggingFrameworks[r.Section%len(taggingFrameworks)]

		switch i := slices.Index(lru, page); {
		case r.Invalidate:
			lru = slices.DeleteFunc(lru, func(other int) bool { return other/sectionPages == r.Section })
		case i >= 0:
			r.hitsInLRU = true
			lru = append(slices.Delete(lru, i, i+1), page)
		default:
			stored++
			lru = append(lru, page)
			lru = lru[max(len(lru)-capacity, 0):]
		}
		requests = append(requests, r)
	}
	return requests
}
