package mirror

import (
	"context"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/store"
)

// Group is the mirrors of a node. Its methods may be called by any goroutine.
type Group struct {
	Options // of all, without Target

	// DialTrusting replaces Dial for a target that has an Authority.
	DialTrusting func(ctx context.Context, addr, authority string) (net.Conn, error)

	mu     sync.Mutex
	closed bool                      // guarded by mu
	all    []*running                // guarded by mu
	list   atomic.Pointer[[]*Mirror] // of all
	work   sync.WaitGroup
}

type running struct {
	*Mirror
	ctx  context.Context // ends with stop
	stop context.CancelFunc
}

// Set has the group's mirrors be those of the targets, and no others.
func (g *Group) Set(targets []Target) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return
	}
	var now []*running
	for _, t := range targets {
		same := func(r *running) bool { return reflect.DeepEqual(r.o.Target, t) }
		if i := slices.IndexFunc(g.all, same); i >= 0 {
			now = append(now, g.all[i])
			continue
		}
		now = append(now, g.begin(t))
	}
	for _, r := range g.all {
		if !slices.Contains(now, r) {
			r.stop()
		}
	}
	g.all = now
	list := make([]*Mirror, 0, len(now))
	for _, r := range now {
		list = append(list, r.Mirror)
	}
	g.list.Store(&list)
}

func (g *Group) begin(t Target) *running {
	o := g.Options
	o.Target = t
	if t.Authority != "" {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return g.DialTrusting(ctx, addr, t.Authority)
		}
	}

	m := New(o)
	ctx, stop := context.WithCancel(context.Background())
	g.work.Go(func() { m.Run(ctx) })
	return &running{m, ctx, stop}
}

// Close ends all mirrors.
func (g *Group) Close() {
	g.Set(nil)
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.work.Wait()
}

func (g *Group) mirrors() []*Mirror {
	if list := g.list.Load(); list != nil {
		return *list
	}
	return nil
}

// Marked is Mirror.Marked for all.
func (g *Group) Marked(p, db int, key []byte, mark store.Mark) {
	for _, m := range g.mirrors() {
		m.Marked(p, db, key, mark)
	}
}

// Conflict is Mirror.Conflict for all.
func (g *Group) Conflict(p, db int, key []byte, was store.Mark) {
	for _, m := range g.mirrors() {
		m.Conflict(p, db, key, was)
	}
}

// NameOf returns the name of a mirror whose target is the given cluster, or "".
func (g *Group) NameOf(cluster uint64) string {
	for _, m := range g.mirrors() {
		if m.peer.Load() == cluster {
			return m.o.Name
		}
	}
	return ""
}

// Figures are those of all mirrors, by name.
func (g *Group) Figures() (list []Figures) {
	for _, m := range g.mirrors() {
		list = append(list, m.Figures())
	}
	slices.SortFunc(list, func(a, b Figures) int { return strings.Compare(a.Name, b.Name) })
	return list
}
