package steadystate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	pageSize   = 4000
	headerSize = 32 // the start of a body, which names the page and its version

	// An application has pagesPerSlot times as many pages as fit into its share of the cache. The tag sets of all its
	// pages would not fit.
	pagesPerSlot     = 40
	pagesPerCategory = 20
	zipfExponent     = 0.9
	readsPerEdit     = 40
)

var padding = strings.Repeat("x", pageSize-headerSize)

// An application sends the same reads and invalidations to the server and to the model.
type application struct {
	name          string
	server, model client

	random *rand.Rand
	pages  int
	edits  map[int]int // by page
	reads  int         // since the last edit
}

// A client reads through one cache.
type client struct {
	library
	do backend
	score
	invalidated map[int]bool // the pages that were edited since this client stored them
}

type score struct {
	reads, hits, stale int
	firstStale         string
	added              int // pages that were stored for another reason than an edit
}

func (s score) hitRatio() float64 { return 100 * float64(s.hits) / float64(s.reads) }

// newApplication returns an application whose share of the cache has the given bytes.
func newApplication(f framework, share int, random *rand.Rand, server, model backend) *application {
	return &application{
		name:   f.name,
		server: client{library: f.new(), do: server, invalidated: map[int]bool{}},
		model:  client{library: f.new(), do: model, invalidated: map[int]bool{}},
		random: random,
		pages:  share / pageSize * pagesPerSlot,
		edits:  map[int]int{},
	}
}

func (a *application) categories() int { return a.pages / pagesPerCategory }

// page returns the current version of a page. Lower numbers are more popular.
func (a *application) page(number int) page {
	return page{
		number: number,
		key:    fmt.Sprintf("page.%d.%096x", number, number), // as long as a name with a URL or a digest
		tags:   []string{fmt.Sprint("product_", number), fmt.Sprint("category_", number%a.categories())},
		body:   fmt.Sprintf("page %12d version %6d", number, a.edits[number]) + padding,
	}
}

// pick returns a page number with Zipf popularity. Package rand has no exponents below 1.
func (a *application) pick() int {
	const power = 1 - zipfExponent
	return int(math.Pow(1+a.random.Float64()*(math.Pow(float64(a.pages), power)-1), 1/power)) - 1
}

// step serves concurrent requests for different pages, and then makes the edits that are due.
func (a *application) step(requests int) {
	var numbers []int
	for len(numbers) < requests {
		if number := a.pick(); !slices.Contains(numbers, number) {
			numbers = append(numbers, number)
		}
	}
	pages := each(numbers, a.page)
	a.server.serve(pages)
	a.model.serve(pages)

	for a.reads += requests; a.reads >= readsPerEdit; a.reads -= readsPerEdit {
		a.edit()
	}
}

// edit changes a page, or sometimes its category. It picks evenly among the pages that are popular enough to stay
// cached. Each of them is therefore edited rarely, when its tags have long been unused.
func (a *application) edit() {
	number := a.random.IntN(a.pages / pagesPerSlot)
	tags := a.page(number).tags
	tag, numbers := tags[0], []int{number}
	if a.random.IntN(4) == 0 {
		tag, numbers = tags[1], nil
		for n := number % a.categories(); n < a.pages; n += a.categories() {
			numbers = append(numbers, n)
		}
	}

	for _, n := range numbers {
		a.edits[n]++
		a.server.invalidated[n] = true
	}
	keys := each(numbers, func(n int) string { return a.page(n).key })
	a.server.invalidate(a.server.do, tag, keys)
	a.model.invalidate(a.model.do, tag, keys)
}

// serve reads pages and stores the missing ones. A stale page counts as a miss, so the model gains no hits by losing
// an invalidation.
func (c *client) serve(pages []page) {
	var missing []page
	for i, body := range c.read(c.do, pages) {
		p := pages[i]
		c.reads++
		if strings.HasPrefix(body, p.body[:headerSize]) {
			c.hits++
			continue
		}

		if body != "" {
			if c.stale++; c.stale == 1 {
				c.firstStale = fmt.Sprintf("%.*q instead of %.*q", headerSize, body, headerSize, p.body)
			}
		}
		if !c.invalidated[p.number] {
			c.added++
		}
		delete(c.invalidated, p.number)
		missing = append(missing, p)
	}
	c.write(c.do, missing)
}
