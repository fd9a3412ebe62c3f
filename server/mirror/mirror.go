// Package mirror sends copies of keys to another cluster, so that users find their sessions there.
//
// The life of a change: a key under a mirrored prefix is written, and every replica of its partition
// marks it (store.Mark). The partition's leader hears of it (Marked) and queues the key's name. Ten
// times a second Run takes what is queued, reads each key as it is then, and sends all of it as
// MIRROR APPLY to any node of the other cluster, which answers whether it has taken the key over. Once
// a second the partition's log notes how far that has come.
//
// There is no backlog that could overflow: the marks say what is still to be sent. Where a queue was
// full, a connection was lost or a partition has a new leader, its marks are walked instead. So a key
// that was written a thousand times while the link was down is sent once. A change that the other
// cluster refuses is retried without holding up the rest (refused.go).
//
// Promises: of two writes the one with the newer mark is kept in both clusters; a change of only the
// TTL loses against any other write; what was sent twice
// changes nothing; writers wait for a mirror only after an outage of their own cluster (catchup.go). Not promised: that nothing is lost with a
// cluster (Figures tells by how much the other is behind), any order between keys, or an exact copy:
// what is evicted, has expired or was flushed here stays there.
//
// It leaves to others: what is mirrored (the cluster's metadata), and who may send (the other
// cluster's users).
package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/store"
)

// Source is what is needed of the partitions: see shard.Log.
type Source interface {
	ClusterNumber() uint64
	Life() uint64
	MirrorState(p int, name string, version uint64) marks.MirrorState
	UpdateMirrors(p int, update []byte)
	Look(db *store.DB, p int, look func()) bool
	LookAtKey(db *store.DB, p int, key []byte, look func()) bool
}

// Target is the other cluster, and what it gets.
type Target struct {
	Name      string
	Version   uint64   // of what was said of it: see marks.Mirror
	Addresses []string // of some of its nodes, host:port
	Prefixes  []string
	Names     bool // it hears which keys have changed, and gets no values
	User      string
	Password  string // "": no AUTH is sent
	Authority string // the only CA certificates that the link trusts, in PEM format; "": the node's settings decide on TLS
}

// Options are what a Mirror works with.
type Options struct {
	Target
	Source   Source
	Keyspace *store.Keyspace
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	Logger   *slog.Logger

	// Retention returns the settings to compare with the target's. It may be nil.
	Retention func() retention.Settings
}

// Mirror sends the changes of the partitions that this node leads to one other cluster.
type Mirror struct {
	o     Options
	parts []partition
	db    *store.DB // of Run
	began time.Time

	// These belong to Run.
	tagged []sentValue   // sent a moment ago
	stall  time.Duration // the stall timeout of the next link
	warned time.Time     // when a refusal was last logged

	compared      time.Time // when compareRetention last ran
	compareDenied bool      // further attempts would fill the target's ACL log

	conflicts conflicts
	figures
}

// figures are what Figures tells beside what the partitions know.
type figures struct {
	answered atomic.Int64 // ms; when the other cluster has last answered
	clockOff atomic.Int64 // ms that its clock is ahead
	sent     atomic.Int64
	lost     atomic.Int64 // changes that a newer one of another cluster has replaced
	dropped  atomic.Int64 // changes that the other cluster cannot take
	fault    atomic.Pointer[string]
	warning  atomic.Pointer[string] // from compareRetention
	refusal  atomic.Pointer[string] // the target's last reply to a change that it refused
	peer     atomic.Uint64          // see link.peer
}

const (
	roundEvery = 100 * time.Millisecond
	roundBytes = 4 << 20 // of commands that wait for an answer
	saveEvery  = time.Second
	retryFirst = 100 * time.Millisecond
	retryMost  = 2 * time.Second
)

// New returns a mirror that sends nothing before Run.
func New(o Options) *Mirror {
	m := &Mirror{o: o, db: o.Keyspace.View(), began: time.Now(), stall: stallFirst, parts: make([]partition, o.Keyspace.Layout().Limit())}
	for p := range m.parts {
		m.parts[p].p = p
	}
	return m
}

// invalidates reports whether the changes of partition p are sent as invalidations. A cache partition never sends values,
// because it may lose its tombstones at any time, and a deleted value could then return from the other cluster.
func (m *Mirror) invalidates(p int) bool {
	return m.o.Names || m.o.Keyspace.Layout().KindOf(p) == layout.Cache
}

// Run sends until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	pause := retryFirst
	for i := 0; ctx.Err() == nil; i++ {
		addr := m.o.Addresses[i%len(m.o.Addresses)]
		worked, err := m.serve(ctx, addr)
		if ctx.Err() != nil {
			return
		}
		if worked {
			pause = retryFirst
		}
		m.fail(addr, err)
		m.logConflicts()
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
		pause = min(2*pause, retryMost)
	}
}

// fail keeps why nothing is sent, and logs it when it is new.
func (m *Mirror) fail(addr string, err error) {
	text := describeFailure(err)
	if !errors.Is(err, errUnreadable) && !strings.Contains(text, addr) {
		text = addr + ": " + text
	}
	if was := m.fault.Swap(&text); was == nil || *was != text {
		m.o.Logger.Warn("mirror stalled; retrying", "mirror", m.o.Name, "why", text)
	}
}

// serve sends over one connection until that fails. worked: something was answered.
func (m *Mirror) serve(ctx context.Context, addr string) (worked bool, err error) {
	l, err := m.connect(ctx, addr)
	if err != nil {
		return false, err
	}
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	defer l.conn.Close()
	for p := range m.parts {
		m.parts[p].restart()
	}
	tick := time.NewTicker(roundEvery)
	defer tick.Stop()
	saved := time.Now()
	for {
		if err := m.compareRetention(l); err != nil {
			return worked, err
		}
		more, err := m.round(l)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			m.stall = min(2*m.stall, stallMost)
		}
		if err != nil {
			return worked, err
		}
		if !worked {
			worked = true
			if m.fault.Swap(nil) != nil {
				m.o.Logger.Info("mirror resumed sending changes to the target cluster", "mirror", m.o.Name)
			}
		}
		if time.Since(saved) >= saveEvery {
			saved = time.Now()
			m.save()
			m.logConflicts()
		}
		if more {
			continue
		}
		m.stall = stallFirst
		select {
		case <-ctx.Done():
			return worked, ctx.Err()
		case <-tick.C:
		}
	}
}

// round sends what is to be sent now, and waits for the answers. more: there is more.
func (m *Mirror) round(l *link) (more bool, err error) {
	var list []*partition
	for i := range m.parts { // begins with another each time, so that a busy one holds up no others
		pt := &m.parts[(i+l.first)%len(m.parts)]
		if l.size() >= roundBytes {
			more = true
			break
		}
		size, order := l.size(), pt.next.Order
		continues := m.gather(pt, l)
		m.noteProgress(pt, continues || l.size() != size || pt.next.Order != order)
		more = more || continues
		list = append(list, pt)
	}
	l.first = (l.first + len(list)) % len(m.parts)
	m.recheck(l)
	if err := l.exchange(m); err != nil {
		return false, err
	}
	if slices.ContainsFunc(list, (*partition).sweeps) {
		if err := m.sweep(l); err != nil {
			return false, err
		}
	}
	for _, pt := range list {
		pt.confirm()
	}
	return more, nil
}

// save has the partitions' logs note how far they are.
func (m *Mirror) save() {
	for p := range m.parts {
		s := m.o.Source.MirrorState(p, m.o.Name, m.o.Version)
		if c, moved := m.parts[p].unsaved(s.Cursor); moved && s.Known {
			m.o.Source.UpdateMirrors(p, marks.CursorUpdate(m.o.Name, c))
		}
	}
}

// Marked queues a key that was changed in a partition that this node leads. See replica.Marked.
func (m *Mirror) Marked(p, db int, key []byte, mark store.Mark) {
	if (m.covers(key) || db == m.o.Keyspace.Databases()) && !(m.invalidates(p) && mark.Wrong != mark.Order) {
		m.parts[p].add(change{db: db, key: string(key), mark: mark, at: time.Now().UnixMilli()}, m.queueLimit())
	}
}

// Figures are how a mirror does, for the partitions that this node leads.
type Figures struct {
	Name     string        `json:"name"`
	Lag      time.Duration `json:"lag"`       // the other cluster lacks what was written so long ago
	ToSend   int64         `json:"to_send"`   // changes, at most
	Sent     int64         `json:"sent"`      // changes, since the start of this node
	Lost     int64         `json:"lost"`      // changes that a newer one of another cluster has replaced
	Dropped  int64         `json:"dropped"`   // changes that the other cluster cannot take
	ClockOff time.Duration `json:"clock_off"` // how far its clock is ahead
	Fault    string        `json:"fault"`     // why nothing is sent; "": nothing is wrong
	Refused  int64         `json:"refused"`   // changes that the other cluster has refused and that will be retried
	Refusal  string        `json:"refusal"`   // its last reply to one of them

	// Warning describes the target's weaker eviction or persistence settings.
	Warning string `json:"warning,omitempty"`

	// Led has one character per durable partition: '1' if these statistics include the partition, and '0' if not.
	Led      string `json:"led,omitempty"`
	LedCache string `json:"led_cache,omitempty"` // the same for the cache partitions

	// Undecided describes deletions that the other cluster may lack, or may have undone.
	Undecided string `json:"undecided,omitempty"`

	// Delivered has, by the Life of a target, the time in ms before which it has received all writes.
	Delivered map[uint64]int64 `json:"delivered,omitempty"`

	// Peer is the number of the other cluster, or 0 if it has not been reached.
	Peer uint64 `json:"peer,omitempty"`

	// Holding is set if a node holds writes to mirrored keys until it has caught up. Package mirroring sets it.
	Holding bool `json:"holding,omitempty"`
}

// Add joins the figures of two nodes.
func (f Figures) Add(other Figures) Figures {
	other.Lag = max(f.Lag, other.Lag)
	other.ToSend += f.ToSend
	other.Sent += f.Sent
	other.Lost += f.Lost
	other.Dropped += f.Dropped
	if f.ClockOff.Abs() > other.ClockOff.Abs() {
		other.ClockOff = f.ClockOff
	}
	other.Refused += f.Refused
	other.Refusal = cmp.Or(other.Refusal, f.Refusal)
	other.Warning = cmp.Or(other.Warning, f.Warning)
	other.Fault = cmp.Or(other.Fault, f.Fault)
	other.Undecided = cmp.Or(other.Undecided, f.Undecided)
	other.Peer = cmp.Or(other.Peer, f.Peer)
	other.Holding = other.Holding || f.Holding
	other.Delivered = earliest(f.Delivered, other.Delivered)
	other.Led, other.LedCache = mergeLed(f.Led, other.Led), mergeLed(f.LedCache, other.LedCache)
	return other
}

func mergeLed(a, b string) string {
	led := []byte(cmp.Or(b, a))
	for p := range min(len(led), len(a)) {
		led[p] = max(led[p], a[p])
	}
	return string(led)
}

// silent is after how long without an answer the silence counts as lag.
const silent = 5 * time.Second

// Figures tells how it does.
func (m *Mirror) Figures() Figures {
	f := Figures{Name: m.o.Name, Sent: m.sent.Load(), Lost: m.lost.Load(), Dropped: m.dropped.Load(),
		ClockOff: time.Duration(m.clockOff.Load()) * time.Millisecond}
	if why := m.fault.Load(); why != nil {
		f.Fault = *why
	}
	if text := m.warning.Load(); text != nil {
		f.Warning = *text
	}
	f.Peer = m.peer.Load()
	f.Undecided = m.conflicts.describeUndecided()
	now, leads := time.Now(), false
	l := m.o.Keyspace.Layout()
	led := bytes.Repeat([]byte{'0'}, l.Limit())
	for p := range l.All() {
		s := m.o.Source.MirrorState(p, m.o.Name, m.o.Version)
		if s.Term == 0 {
			continue
		}
		leads, led[p] = true, '1'
		since, n := m.parts[p].behind(s)
		if l.KindOf(p) == layout.Durable {
			f.Delivered = earliest(f.Delivered, m.parts[p].delivered(s))
		}
		f.Fault = cmp.Or(f.Fault, m.parts[p].fault())
		f.Refused += m.parts[p].refusedCount.Load()
		if since == 0 {
			since = m.began.UnixMilli()
		}
		if n > 0 {
			f.ToSend += n
			f.Lag = max(f.Lag, now.Sub(time.UnixMilli(since)))
		}
	}
	f.Led, f.LedCache = string(led[:l.Durable().End()]), string(led[l.Cache().First():l.Cache().End()])
	if why := m.refusal.Load(); why != nil && f.Refused > 0 {
		f.Refusal = *why
	}
	if quiet := now.Sub(time.UnixMilli(max(m.answered.Load(), m.began.UnixMilli()))); leads && quiet > silent {
		f.Lag = max(f.Lag, quiet)
	}
	return f
}
