package group

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// A resync is long CPU-bound work, and requests would wait behind it for whole time slices of the Go and kernel
// schedulers. While clients are active, it therefore works in short slices and sleeps briefly after each.
// runtime.Gosched would not help, because Go polls the network only every 10 ms while a goroutine is runnable.
//
// Requests that run during a sleep prolong it. The slices then grow, so that the resync keeps two thirds of the
// time. This matters because the sender retains the log and the overwritten values until the resync ends.
const (
	minSlice  = 200 * time.Microsecond
	maxSlice  = 20 * time.Millisecond
	sliceRest = 30 * time.Microsecond
	// workPerWait is the ratio of working time to waiting time that a resync claims.
	workPerWait = 2
	// debtSlices is the number of slices over which a long wait is made up for.
	debtSlices = 32
	// sliceBytes is how much of a snapshot is processed between two readings of the clock.
	sliceBytes = 4 << 10
)

// clientServer is a Machine that reports whether its node has served clients recently.
type clientServer interface{ ClientsActive() bool }

// urgentSnapshot is a Snapshot that reports when it retains so much memory that it must not be slowed down.
type urgentSnapshot interface{ Urgent() bool }

// slicer divides the work of one goroutine into slices.
type slicer struct {
	yields func() bool
	now    func() time.Duration
	rest   func()
	total  *atomic.Int64 // the working time of all the node's slicers

	alarm *alarm.Alarm  // nil until the first rest
	began time.Duration // the start of the current slice
	debt  time.Duration // working time that the resync is owed
}

// newSlicer returns a slicer that must be closed. sent is the snapshot that is being written, or nil.
func (g *Group) newSlicer(sent Snapshot) *slicer {
	m, serves := g.opts.Machine.(clientServer)
	u, canHurry := sent.(urgentSnapshot)
	s := &slicer{now: g.opts.Now, began: g.opts.Now(), total: &g.opts.Budget.slicedWork}
	s.yields = func() bool { return serves && m.ClientsActive() && !(canHurry && u.Urgent()) }
	s.rest = s.sleep
	return s
}

// sleep uses an alarm, because the runtime's timers would sleep for a millisecond.
func (s *slicer) sleep() {
	if s.alarm == nil {
		s.alarm = alarm.New()
	}
	s.alarm.Set(sliceRest)
	s.alarm.Wait()
}

func (s *slicer) close() {
	if s != nil && s.alarm != nil {
		s.alarm.Close()
	}
}

// step rests if the current slice has ended. The caller must hold no lock that a request needs.
func (s *slicer) step() {
	now, slice := s.now(), max(minSlice, s.debt/debtSlices)
	if now-s.began < slice {
		return
	}
	worked := min(now-s.began, 2*slice) // any more was probably spent waiting for I/O
	total := s.total.Add(int64(worked))
	s.began, s.debt = now, max(s.debt-worked, 0)
	if !s.yields() {
		return
	}
	s.rest()
	s.began = s.now()
	// The time that other resyncs took is not a wait, or concurrent ones would lengthen each other's slices.
	waited := max(s.began-now-time.Duration(s.total.Load()-total), 0)
	s.debt = min(s.debt+workPerWait*waited, debtSlices*maxSlice)
}

// slicedReader makes the goroutine that consumes r work in slices.
type slicedReader struct {
	r io.Reader
	*slicer
}

func (r slicedReader) Read(p []byte) (int, error) {
	r.step()
	return r.r.Read(p[:min(len(p), sliceBytes)])
}

// slicedWriter makes the goroutine that writes to w work in slices.
type slicedWriter struct {
	w io.Writer
	*slicer
}

func (w slicedWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		w.step()
		var n int
		n, err = w.w.Write(p[written:min(len(p), written+sliceBytes)])
		written += n
	}
	return written, err
}

// slicedSnapshot is a Snapshot that yields to clients while it is written.
type slicedSnapshot struct {
	Snapshot
	group *Group
}

func (s slicedSnapshot) WriteTo(w io.Writer) (int64, error) {
	slicer := s.group.newSlicer(s.Snapshot)
	defer slicer.close()
	return s.Snapshot.WriteTo(slicedWriter{w, slicer})
}

// restoreSliced loads a snapshot into the machine, and prepares for the catch-up that follows.
// It must be called with a.mu held.
func (a *applier) restoreSliced(r io.Reader) error {
	a.catchUp.close()
	a.catchUp = a.group.newSlicer(nil)
	a.catchingUp.Store(true)
	return a.machine.Restore(slicedReader{r, a.catchUp})
}

// yieldDuringCatchUp slices the replay of the entries that the leader committed during a resync.
// It must be called with a.mu held.
func (a *applier) yieldDuringCatchUp() {
	switch {
	case a.catchUp == nil:
	case a.at.index >= a.group.voteLease.leaderCommit():
		a.catchUp.close()
		a.catchUp = nil
		a.catchingUp.Store(false)
	default:
		a.catchUp.step()
	}
}

// awaitCatchUp delays a follower's reply while it applies the backlog of a resync, which would otherwise pile up
// in its memory. Heartbeats wait too, so the delay is limited.
func (g *Group) awaitCatchUp() {
	if !g.applier.catchingUp.Load() || g.opts.Disk != nil || !g.running.Load() {
		return
	}
	for range g.opts.Timings.Heartbeat / 5 / time.Millisecond {
		if g.log.size() <= 2*g.opts.Budget.idleLimit() || g.applier.index.Load() >= g.raft().CommitIndex() {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// leaderCommit returns the commit index in the latest heartbeat.
func (p *voteLease) leaderCommit() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heard.commit
}
