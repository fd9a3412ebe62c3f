package replicas

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// Options say what replicas get copies of.
type Options struct {
	Config   *config.Config // read where it is used, for settings change
	Keyspace *store.Keyspace
	Engine   *engine.Engine
	Disk     *persist.Disk  // makes their snapshots
	Table    *command.Table // knows what any Redis knows
	Logger   *slog.Logger
	Keys     *atrest.Ring // encrypt a snapshot that must be a file first
	RunID    string       // names a snapshot that no feed follows

	Closing <-chan struct{} // closed when the node begins to close: Await returns
}

// Set is the replicas of a node. Safe for any number of goroutines.
type Set struct {
	o    Options
	ctx  context.Context // ends with the node
	stop context.CancelFunc
	work sync.WaitGroup // sends to replicas

	feeds [languages]atomic.Pointer[replicate.Feed] // nil: none. Changed while nothing can change

	least *config.Ref  // min-replicas-to-write: each write asks
	keep  *config.Ref  // repl-backlog-size
	good  atomic.Int64 // replicas that have answered lately
	syncs struct{ full, resumed, refused atomic.Int64 }

	mu       sync.Mutex // guards what follows
	replicas map[*Replica]struct{}
	changed  chan struct{} // closed when an acknowledgement came; nil: nobody waits
	alone    time.Time     // since when there is no replica
	pinged   time.Time
}

// The languages of feeds.
const (
	inRedis = iota
	inOwn
	languages
)

// New returns no replicas yet.
func New(o Options) *Set {
	d := &Set{o: o, least: o.Config.Ref("min-replicas-to-write"), keep: o.Config.Ref("repl-backlog-size")}
	d.ctx, d.stop = context.WithCancel(context.Background())
	return d
}

// Close ends what is sent to replicas.
func (d *Set) Close() {
	d.stop()
	d.work.Wait()
}

// any tells whether there is a feed.
func (d *Set) any() bool { return d.feeds[inRedis].Load() != nil || d.feeds[inOwn].Load() != nil }

// each calls f for the feeds that there are.
func (d *Set) each(f func(*replicate.Feed)) {
	for i := range d.feeds {
		if feed := d.feeds[i].Load(); feed != nil {
			f(feed)
		}
	}
}

// Retained returns how many bytes the feeds may keep for partial resyncs. It takes no lock.
func (d *Set) Retained() (bytes int64) {
	d.each(func(*replicate.Feed) { bytes += d.keep.Int() })
	return bytes
}

// Tell sends replicas a command that is in no journal: messages to channels, as Redis does.
func (d *Set) Tell(args ...[]byte) { d.each(func(f *replicate.Feed) { f.Tell(args...) }) }

// feedIn is the feed in a language, begun if there is none. To be called while
// nothing can change.
func (d *Set) feedIn(language int) *replicate.Feed {
	if f := d.feeds[language].Load(); f != nil {
		return f
	}
	o := replicate.FeedOptions{
		Charge: d.o.Keyspace.Account(reserve.Feeds),
		Keep:   d.keep.Int,
	}
	if language == inRedis {
		o.Plain = d.plain
	}
	f := replicate.NewFeed(o)
	d.feeds[language].Store(f)
	d.o.Engine.AddJournal(f)
	return f
}

// plain is a command of the journal as any Redis knows it.
func (d *Set) plain(args [][]byte, now int64) ([][]byte, bool) {
	cmd, err := d.o.Table.Resolve(args)
	if err != nil {
		return args, true
	}
	return command.PlainAtSource(cmd, args, now)
}

// Drop closes the connections of all replicas, since the node follows a master from now on, and
// ends the feeds.
func (d *Set) Drop() {
	for _, r := range d.List() {
		r.conn.Kill(errFollowing)
	}
	for i := range languages {
		d.endFeed(i)
	}
}

func (d *Set) endFeed(language int) {
	var old *replicate.Feed
	d.o.Engine.Exclusive(func() {
		if old = d.feeds[language].Swap(nil); old != nil {
			d.o.Engine.RemoveJournal(old)
		}
	})
	if old != nil {
		old.Close()
	}
}

// List is the replicas in the order in which they came.
func (d *Set) List() []*Replica {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]*Replica, 0, len(d.replicas))
	// order: sorted below.
	for r := range d.replicas {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *Replica) int { return int(a.conn.ID()) - int(b.conn.ID()) })
	return all
}

func (d *Set) add(r *Replica, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.replicas == nil {
		d.replicas = make(map[*Replica]struct{})
	}
	if len(d.replicas) == 0 {
		d.pinged = now // until the next ping is due it hears enough
	}
	d.replicas[r] = struct{}{}
}

func (d *Set) remove(r *Replica) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if delete(d.replicas, r); len(d.replicas) == 0 {
		d.alone = time.Now()
	}
}

// Tick pings replicas, drops those that are silent, counts those that are well, and ends a feed
// that nobody came back for. It is to be called often.
func (d *Set) Tick(now time.Time) {
	if !d.any() {
		return
	}
	all, cfg := d.List(), d.o.Config
	patience := cfg.Int("repl-timeout")
	for _, r := range all {
		silent := now.Unix() - r.heard.Load()
		if r.online.Load() && silent > patience {
			d.o.Logger.Warn("disconnecting a replica that did not respond within repl-timeout", "replica", r.name(), "seconds", silent)
			r.conn.Kill(errSilent)
		}
	}
	d.countGood(now)
	d.mu.Lock()
	alone, ping := d.alone, now.Sub(d.pinged) >= time.Duration(cfg.Int("repl-ping-replica-period"))*time.Second
	if ping {
		d.pinged = now
	}
	d.mu.Unlock()
	ttl := cfg.Duration("repl-backlog-ttl", time.Second)
	switch {
	case len(all) > 0 && ping:
		d.Tell([]byte("PING"))
	case len(all) == 0 && ttl > 0 && now.Sub(alone) > ttl:
		d.o.Logger.Info("freed the replication backlog because no replica reconnected within repl-backlog-ttl")
		for i := range languages {
			d.endFeed(i)
		}
	}
}

// Enough tells whether as many replicas have answered lately as min-replicas-to-write asks for.
// Before the answer is no they are counted: one may just have come, or the settings may have
// changed.
func (d *Set) Enough() bool {
	least := d.least.Int()
	return least <= 0 || d.good.Load() >= least || d.countGood(time.Now()) >= least
}

// Required returns min-replicas-to-write.
func (d *Set) Required() int64 { return d.least.Int() }

// Good is how many replicas had answered lately when they were last counted.
func (d *Set) Good() int64 { return d.good.Load() }

// countGood counts the replicas that have answered lately.
func (d *Set) countGood(now time.Time) (n int64) {
	lag := d.o.Config.Int("min-replicas-max-lag")
	d.mu.Lock()
	defer d.mu.Unlock()
	// order: counted only.
	for r := range d.replicas {
		if r.online.Load() && now.Unix()-r.heard.Load() <= lag {
			n++
		}
	}
	d.good.Store(n)
	return n
}
