package database

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// The shard key is the photo's ID. A photo's row, tags, orders and invalidations are in one database, so a purchase
// is one local transaction. Users and uploads stay in the main database, which also acts as shard 0: it holds all
// photos until the first Reshard.
//
// A photo belongs to bucket ID mod 64, and shards own whole buckets. Each database has a table that names the owner
// of every bucket that the database has ever held. A process caches the owners. Every statement verifies them in its
// own snapshot, and is retried if a bucket has moved. Buckets move only to newer shards, so the highest owner wins.

const (
	buckets = 64
	// MaxShards is the largest supported number of shards.
	MaxShards = 8
)

var (
	// ErrUnavailable means that a database that holds photos did not answer.
	ErrUnavailable = errors.New("part of the database is unavailable")
	// ErrPartial accompanies a result that lacks the rows of some shards. It matches ErrUnavailable.
	ErrPartial = fmt.Errorf("%w, so the result is incomplete", ErrUnavailable)

	errMoved = errors.New("database resharding interrupted the request")
)

// placement holds the owner of each bucket.
type placement [buckets]int

func bucketOf(photo int64) int64 { return photo & (buckets - 1) }

func (d *DB) placement() placement {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.owners
}

// learn updates the cached owners from the table of one database.
func (d *DB) learn(ctx context.Context, from *DB) error {
	// A shard's claim to a bucket is ignored, because it may be left over from an interrupted move.
	rows, err := from.primary.QueryContext(forUpkeep(ctx), `SELECT id, owner FROM buckets WHERE owner > ?`, from.shard)
	moves, err := collect(rows, err, func(m *[2]int) []any { return []any{&m[0], &m[1]} })
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range moves {
		d.owners[m[0]] = max(d.owners[m[0]], m[1])
	}
	return err
}

// moved follows up on a shard's refusal, and returns errMoved if the statement can be retried.
func (d *DB) moved(ctx context.Context, from *DB) error { return cmp.Or(d.learn(ctx, from), errMoved) }

// route calls try until it has used the current owners.
func (d *DB) route(ctx context.Context, try func(context.Context, placement) error) error {
	for first := true; ; first = false {
		used := d.placement()
		err := try(ctx, used)
		switch {
		case err == nil || errors.Is(err, ErrSoldOut):
			return err
		case first && errors.Is(err, errMoved): // perhaps a standby has not replayed the move yet
		case d.learn(ctx, d) != nil || d.placement() == used:
			return err
		}
		ctx = context.WithValue(ctx, primaryKey{}, true)
	}
}

// primaryKey marks a context whose reads must go to the primary.
type primaryKey struct{}

// changePhoto runs fn in a transaction on the photo's shard. If stain is not nil, it goes into that shard's outbox.
func (d *DB) changePhoto(ctx context.Context, photo int64, stain *Stain, fn func(*sql.Tx) error) error {
	return d.route(ctx, func(ctx context.Context, owners placement) error {
		shard := d.shards[owners[bucketOf(photo)]]
		err := shard.change(ctx, stain, func(tx *sql.Tx) error {
			if err := setOwner(ctx, tx, bucketOf(photo), shard.shard, shard.shard); err != nil {
				return err
			}
			return fn(tx)
		})
		if errors.Is(err, errMoved) {
			return d.moved(ctx, shard)
		}
		return err
	})
}

// setOwner changes the owner of a bucket, or returns errMoved. Either a write or a move can hold the row's lock.
func setOwner(ctx context.Context, tx *sql.Tx, bucket int64, from, to int) error {
	r, err := tx.ExecContext(ctx, `UPDATE buckets SET owner = ? WHERE id = ? AND owner = ?`, to, bucket, from)
	if err != nil {
		return fmt.Errorf("%w: shard %d: %w", ErrUnavailable, from, err)
	}
	if n, _ := r.RowsAffected(); n == 0 {
		return errMoved
	}
	return nil
}
