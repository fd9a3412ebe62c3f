package front

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/internal/textfile"
)

// Region is a group of web servers that share a cache.
type Region struct {
	Name    string
	Weight  int      // its part of the new visitors, among the weights of all; 0: visitors only when no other region answers
	Servers []string // host:port
	Edge    string   `json:",omitempty"` // host:port of the CDN edge, if the region has one
}

// WriteRoutes tells a front that reads file who serves. It never sees half of it.
func WriteRoutes(file string, regions []Region) error {
	b, err := json.MarshalIndent(regions, "", "  ")
	if err == nil {
		err = atomicfile.Write(file, b, atomicfile.Options{NoSync: true})
	}
	if err != nil {
		return fmt.Errorf("cannot write the load balancer's routes file: %w", err)
	}
	return nil
}

// region is a Region in use.
type region struct {
	Region
	servers []*upstream
	edge    *upstream
	credit  int // guarded by Front.mu; who has the most is next
}

func (g *region) healthy() bool {
	return slices.ContainsFunc(g.servers, func(u *upstream) bool { return u.healthy.Load() })
}

// read takes the file of routes, if it has changed.
func (f *Front) read() {
	if f.file == "" {
		return
	}
	b, err := textfile.ReadFile(f.file)
	if err != nil {
		f.log.Warn("cannot reload the routes file; keeping the current routes", "err", err)
		return
	}
	if bytes.Equal(b, f.text) {
		return
	}
	var regions []Region
	if err := json.Unmarshal(b, &regions); err != nil {
		f.log.Warn("cannot reload the routes file; keeping the current routes", "err", err)
		return
	}
	f.text = b
	f.use(regions)
}

// use has requests go to these servers. Those that were there before keep what is known
// of them.
func (f *Front) use(regions []Region) {
	var table []*region
	for _, r := range regions {
		g := &region{Region: r}
		for _, addr := range r.Servers {
			g.servers = append(g.servers, f.upstream(addr))
		}
		if r.Edge != "" {
			g.edge = f.upstream(r.Edge)
		}
		table = append(table, g)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.regions = table
}

func (f *Front) upstream(addr string) *upstream {
	for _, g := range f.table() {
		for _, u := range g.upstreams() {
			if u.addr == addr {
				return u
			}
		}
	}
	return &upstream{addr: addr}
}

func (f *Front) table() []*region {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.regions
}

// order is the regions as a request tries them: its visitor's own, or for a new visitor
// the one whose turn it is by weight; then the others. Those without a healthy server are
// last.
func (f *Front) order(r *http.Request) []*region {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := slices.Clone(f.regions)
	if len(list) < 2 {
		return list
	}
	home := f.home
	if c, err := r.Cookie(regionCookie); err == nil && home == "" {
		home = c.Value
	}
	if i := slices.IndexFunc(list, func(g *region) bool { return g.Name == home && g.Weight > 0 && g.healthy() }); i >= 0 {
		list[0], list[i] = list[i], list[0]
		return list
	}
	var sum int
	for _, g := range list {
		if g.healthy() {
			g.credit += g.Weight
			sum += g.Weight
		}
	}
	slices.SortStableFunc(list, func(a, b *region) int {
		if h := a.healthy(); h != b.healthy() {
			if h {
				return -1
			}
			return 1
		}
		return b.credit - a.credit
	})
	list[0].credit -= sum
	return list
}

// serves reports whether DNS should send visitors to this front.
func (f *Front) serves() bool {
	return slices.ContainsFunc(f.table(), func(g *region) bool { return (f.home == "" || g.Name == f.home) && g.Weight > 0 && g.healthy() })
}

// regionCookie keeps a visitor in one region, since another learns of his session a
// moment later.
const regionCookie = "region"

// stay has the visitor come back to the region that answered, if there are several.
func (f *Front) stay(resp *http.Response, at string) {
	if len(f.table()) < 2 || strings.HasPrefix(resp.Header.Get("Cache-Control"), "public") {
		return // a cache on the way may give the answer to others
	}
	if c, err := resp.Request.Cookie(regionCookie); err == nil && c.Value == at {
		return
	}
	c := http.Cookie{Name: regionCookie, Value: at, Path: "/", HttpOnly: true, SameSite: http.SameSiteLaxMode}
	resp.Header.Add("Set-Cookie", c.String())
}
