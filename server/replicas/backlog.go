package replicas

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/reserve"
)

const (
	// catchUpTime is how long eviction, and therefore writes, wait for a replica whose backlog displaces keys.
	catchUpTime = 2 * time.Second
	// resyncStall is how long a full resync may send nothing and still count as making progress.
	resyncStall = 100 * time.Millisecond
)

var errDisplaces = errors.New("memory is full, and the replica is too far behind. To evict keys for it instead, set client-output-buffer-limit replica")

// backlogState belongs to the goroutine that sends to a replica.
type backlogState struct {
	resyncing bool      // the replica has not yet caught up after a full resync
	resume    func()    // removes the replica from the pacer; nil if it is not there
	pausedAt  time.Time // zero unless eviction waits for the backlog to halve

	backlog atomic.Int64 // bytes at the last check; any goroutine may read it
}

// checkBacklog returns an error if the replica is too far behind. On a full node, it first pauses eviction until the
// backlog has halved. A full resync is exempt unless it has stalled, because it could otherwise never finish.
func (r *Replica) checkBacklog(stalled bool) error {
	if r.reader == nil {
		return nil
	}
	o := &r.set.o
	limit := o.Config.OutputLimits().Replica.Hard
	if limit > 0 && r.reader.Lag() > limit {
		return errLags
	}
	var backlog int64
	each := r.reader.Backlog()
	r.backlog.Store(each)
	r.set.each(func(*replicate.Feed) { backlog += each }) // the replicas of the other feed may hold as much
	room, full := r.conn.BacklogRoom(o.Keyspace.ChargedTo(reserve.Snapshots))
	if backlog <= room/2 && r.online.Load() {
		r.resyncing = false
	}
	ownLimit := limit != int64(network.DefaultLimits().Output[network.Replica].Hard)
	switch paused := !r.pausedAt.IsZero() && backlog > room/2; {
	case backlog == 0 || !full || ownLimit || !o.Keyspace.Evicts() || r.resyncing && !stalled:
		r.resumeEviction()
	case paused && time.Since(r.pausedAt) > catchUpTime:
		return errDisplaces
	case paused:
	case backlog > room:
		r.paceEviction(func() int64 { return backlog }, room)
		r.pausedAt = time.Now()
	default: // writers can add many megabytes before the next check, so eviction itself watches the growth
		charged := o.Keyspace.ChargedTo(reserve.Feeds)
		r.paceEviction(func() int64 { return backlog + max(o.Keyspace.ChargedTo(reserve.Feeds)-charged, 0) }, room)
	}
	return nil
}

// paceEviction pauses eviction while backlog exceeds room. It replaces the previous condition.
func (r *Replica) paceEviction(backlog func() int64, room int64) {
	remove := r.set.o.Keyspace.Pacer().Add(reserve.Reader{Copies: backlog, Limit: func() int64 { return room }, Timeout: 2 * catchUpTime})
	r.resumeEviction()
	r.resume = remove
}

func (r *Replica) resumeEviction() {
	if r.resume != nil {
		r.resume()
		r.resume, r.pausedAt = nil, time.Time{}
	}
}

// Shed disconnects the replicas whose backlogs exceed limit, and returns the bytes that this frees.
func (d *Set) Shed(limit int64) (freed int64) {
	for _, r := range d.List() {
		if r.backlog.Load() > limit {
			freed = max(freed, r.backlog.Swap(0)) // they share one backlog
			r.disconnect(errDisplaces)
		}
	}
	return freed
}
