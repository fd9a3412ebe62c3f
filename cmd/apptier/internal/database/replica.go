package database

import (
	"context"
	"database/sql"
	"math"
	"sync/atomic"
	"time"
)

// replica is the pool that reads go to. Its connections may lead to any host of the URL, so a change is visible
// to reads only when every standby has replayed it.
type replica struct {
	sql   *sql.DB
	hosts []host
	at    *atomic.Int64 // a position that every host has
}

// host is a pool of connections to one server.
type host struct {
	name string
	sql  *sql.DB
}

// A position is a place in PostgreSQL's log: whoever has replayed it sees all that was
// committed before.
const (
	writtenUntil  = `SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint`
	replayedUntil = `SELECT CASE WHEN pg_is_in_recovery() THEN (pg_last_wal_replay_lsn() - '0/0')::bigint END`
)

// upToDate is the replay position of a primary.
const upToDate = math.MaxInt64

func (h host) replayed(ctx context.Context) (int64, error) {
	var at sql.NullInt64
	err := h.sql.QueryRowContext(forUpkeep(ctx), replayedUntil).Scan(&at)
	if err == nil && !at.Valid {
		return upToDate, nil
	}
	return at.Int64, err
}

// refresh returns the position of the slowest reachable standby. It advances r.at only if all hosts
// answer, because an unreachable standby may return without the latest changes.
func (r *replica) refresh(ctx context.Context) (slowest int64) {
	slowest, complete := upToDate, true
	for _, h := range r.hosts {
		if at, err := h.replayed(ctx); unreachable(err) {
			complete = false
		} else {
			slowest = min(slowest, at)
		}
	}
	if complete && slowest != upToDate {
		for have := r.at.Load(); slowest > have && !r.at.CompareAndSwap(have, slowest); have = r.at.Load() {
		}
	}
	return slowest
}

// has reports whether every connection of the pool sees all changes up to a position.
func (r *replica) has(ctx context.Context, position int64) bool {
	if position > r.at.Load() {
		r.refresh(ctx)
	}
	return position <= r.at.Load()
}

// Server is the state of one PostgreSQL server.
type Server struct {
	Host        string
	Up, Primary bool
	Behind      int64 // bytes of WAL that a standby has not replayed; -1 if there is no primary
}

// Servers returns the state of the primary and the standbys. It returns nil for a database without standbys.
func (d *DB) Servers(ctx context.Context) (servers []Server) {
	if d.replica == nil {
		return nil
	}
	var written int64
	for _, h := range d.replica.hosts {
		at, err := h.replayed(ctx)
		if at == upToDate {
			err = h.sql.QueryRowContext(forUpkeep(ctx), writtenUntil).Scan(&written)
		}
		servers = append(servers, Server{Host: h.name, Up: err == nil, Primary: at == upToDate, Behind: -at})
	}
	for i := range servers {
		if servers[i].Behind = max(0, written+servers[i].Behind); written == 0 {
			servers[i].Behind = -1
		}
	}
	return servers
}

// mostLag is how long a change waits for the replica.
const mostLag = 500 * time.Millisecond

// replicated waits until reads see what was just committed, and reports that they do.
// If the replica is further behind, the visitor's own reads go to the primary: see
// Visitor.
func (d *DB) replicated(ctx context.Context) bool {
	if d.replica == nil {
		return true
	}
	var position int64
	if err := d.primary.QueryRowContext(forUpkeep(ctx), writtenUntil).Scan(&position); err != nil {
		return false
	}
	if v, ok := ctx.Value(visitorKey{}).(*Visitor); ok {
		v.wrote.Store(position)
	}
	for began, pause := time.Now(), time.Millisecond; time.Since(began) < mostLag; pause *= 2 {
		if d.replica.refresh(ctx) >= position {
			return true
		}
		if sleep(ctx, pause) != nil {
			break
		}
	}
	return false
}

// Visitor is one for whom pages are made: he sees what he wrote, however far the replica
// is behind.
type Visitor struct{ wrote atomic.Int64 }

type visitorKey struct{}

// For returns a context whose reads see what a visitor wrote until a position, and which
// notes what he writes now.
func For(ctx context.Context, position int64) (context.Context, *Visitor) {
	v := &Visitor{}
	v.wrote.Store(position)
	return context.WithValue(ctx, visitorKey{}, v), v
}

// Wrote is the position of his last change that the replica may not have yet, or 0.
func (d *DB) Wrote(v *Visitor) int64 {
	if at := v.wrote.Load(); d.replica != nil && at > d.replica.at.Load() {
		return at
	}
	return 0
}

// wroteUntil is the position that reads must see.
func wroteUntil(ctx context.Context) int64 {
	if v, ok := ctx.Value(visitorKey{}).(*Visitor); ok {
		return v.wrote.Load()
	}
	return 0
}
