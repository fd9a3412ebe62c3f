package database

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// Stain is what a change made out of date: a value of a cache, and tags. It stays
// in the outbox until somebody has told the cache.
type Stain struct {
	ID    int64 // 0: reads may not see the change yet, so that the outbox has to tell the cache again
	Cache string
	Key   string
	Tags  []string

	shard   int   // whose outbox holds the row
	created int64 // identifies the row together with ID, because SQLite reuses the IDs of deleted rows
}

// write puts the stain into the outbox of each region. In its own one the writer sees to
// it first; in the others it looks old, so that they see to it at once.
func (d *DB) write(ctx context.Context, tx *sql.Tx, s *Stain) error {
	s.shard, s.created = d.shard, time.Now().UnixMilli()
	rows, err := tx.QueryContext(ctx, `INSERT INTO outbox (cache, key, tags, created, region)
		SELECT ?, ?, ?, CAST(? AS BIGINT) - CASE id WHEN ? THEN 0 ELSE 3600000 END, id FROM regions RETURNING id, region`,
		s.Cache, s.Key, strings.Join(s.Tags, " "), s.created, d.region)
	if err != nil {
		return fmt.Errorf("cannot record a cache invalidation in the outbox table: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var id int64
		var region int
		if err := rows.Scan(&id, &region); err != nil {
			return fmt.Errorf("cannot record a cache invalidation in the outbox table: %w", err)
		}
		if region == d.region {
			s.ID = id
		}
	}
	return rows.Err()
}

// change runs fn, and writes down what that makes out of date, in one transaction.
func (d *DB) change(ctx context.Context, stain *Stain, fn func(*sql.Tx) error) error {
	err := d.inTx(ctx, func(tx *sql.Tx) error {
		if err := fn(tx); err != nil || stain == nil {
			return err
		}
		return d.write(ctx, tx, stain)
	})
	if err == nil && !d.replicated(ctx) && stain != nil {
		stain.ID = 0
	}
	if err == nil && stain != nil && d.crash.Load() {
		os.Exit(3) // as a power failure would
	}
	return err
}

// CrashAfterCommit makes the process exit after the next commit that needs an invalidation. It is for drills.
func (d *DB) CrashAfterCommit() { d.crash.Store(true) }

// exec is a change by one statement that makes nothing out of date.
func (d *DB) exec(ctx context.Context, q string, args ...any) error {
	return d.change(ctx, nil, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, q, args...)
		return err
	})
}

// Outbox returns the pending invalidations of this region: those that have waited for at least age, and all
// that come from other regions. An invalidation is returned only when every reachable standby has its change.
// Otherwise the cache could be refilled with the old row. With ErrPartial, it returns those of the available shards.
func (d *DB) Outbox(ctx context.Context, age time.Duration) ([]Stain, error) {
	return onAll(ctx, d, func(ctx context.Context, shard *DB) ([]Stain, error) { return shard.ownOutbox(ctx, age) })
}

func (d *DB) ownOutbox(ctx context.Context, age time.Duration) ([]Stain, error) {
	stains, err := d.readOutbox(ctx, d.reader(ctx), age)
	if err != nil || len(stains) == 0 || d.replica == nil {
		return stains, err
	}
	for _, h := range d.replica.hosts {
		replayed, err := d.readOutbox(ctx, h.sql, age)
		if unreachable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		stains = slices.DeleteFunc(stains, func(s Stain) bool {
			return !slices.ContainsFunc(replayed, func(r Stain) bool { return r.ID == s.ID })
		})
	}
	return stains, nil
}

func (d *DB) readOutbox(ctx context.Context, from *sql.DB, age time.Duration) (stains []Stain, err error) {
	rows, err := from.QueryContext(forUpkeep(ctx), `SELECT id, cache, key, tags, created FROM outbox WHERE region = ? AND created <= ? ORDER BY id LIMIT 100`,
		d.region, time.Now().Add(-age).UnixMilli())
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		s := Stain{shard: d.shard}
		var tags string
		if err := rows.Scan(&s.ID, &s.Cache, &s.Key, &tags, &s.created); err != nil {
			return nil, err
		}
		s.Tags = words(tags)
		stains = append(stains, s)
	}
	return stains, rows.Err()
}

// forgetOld drops what a region was not told for a day: it has no cache that old any more.
func (d *DB) forgetOld(ctx context.Context) error {
	_, err := d.primary.ExecContext(ctx, `DELETE FROM outbox WHERE created < ?`, time.Now().Add(-25*time.Hour).UnixMilli())
	return err
}

// Cleaned removes a stain that the cache was told of.
func (d *DB) Cleaned(ctx context.Context, s Stain) error {
	_, err := d.shards[s.shard].primary.ExecContext(ctx, `DELETE FROM outbox WHERE id = ? AND created = ? AND key = ?`, s.ID, s.created, s.Key)
	return err
}

// Broadcast adds an invalidation to the outbox of every region, and changes nothing else.
func (d *DB) Broadcast(ctx context.Context, s *Stain) error {
	return d.inTx(ctx, func(tx *sql.Tx) error { return d.write(ctx, tx, s) })
}

// Pending reports whether any region has yet to apply a broadcast for the key of s.
func (d *DB) Pending(ctx context.Context, s Stain) (bool, error) {
	var n int
	err := d.primary.QueryRowContext(forUpkeep(ctx), `SELECT count(*) FROM outbox WHERE cache = ? AND key = ?`, s.Cache, s.Key).Scan(&n)
	return n > 0, none(err, "outbox")
}

// SetProfile changes how a user presents himself.
func (d *DB) SetProfile(ctx context.Context, u User, stain *Stain) error {
	return d.change(ctx, stain, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `UPDATE users SET name = ?, city = ?, bio = ? WHERE id = ?`, u.Name, u.City, u.Bio, u.ID)
		return none(err, "profile")
	})
}

// NextGeneration ends all sessions of a user.
func (d *DB) NextGeneration(ctx context.Context, user int64, stain *Stain) error {
	return d.change(ctx, stain, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `UPDATE users SET generation = generation + 1 WHERE id = ?`, user)
		return none(err, "generation")
	})
}

// Revoke records that a signed token is invalid. The record is deleted some time after the token expires.
func (d *DB) Revoke(ctx context.Context, id string, expires time.Time, stain *Stain) error {
	return d.change(ctx, stain, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `DELETE FROM revoked_tokens WHERE expires < ?`, time.Now().UnixMilli())
		if err == nil {
			_, err = tx.ExecContext(ctx, `INSERT INTO revoked_tokens (id, expires) VALUES (?, ?) ON CONFLICT DO NOTHING`, id, expires.UnixMilli())
		}
		return none(err, "revoke")
	})
}

// Buy sells a licence of a photo, or returns ErrSoldOut. request names the wish:
// the same twice is one order. What is written can never exceed what there is.
func (d *DB) Buy(ctx context.Context, request string, photo, buyer int64, stain *Stain) error {
	return d.changePhoto(ctx, photo, stain, func(tx *sql.Tx) error {
		r, err := tx.ExecContext(ctx, `INSERT INTO orders (request, photo, buyer, price, created)
			SELECT ?, id, ?, price, ? FROM photos WHERE id = ? ON CONFLICT DO NOTHING`,
			request, buyer, time.Now().UnixMilli(), photo)
		if err != nil {
			return none(err, "buy")
		}
		if n, _ := r.RowsAffected(); n == 0 {
			return nil // ordered before
		}
		r, err = tx.ExecContext(ctx, `UPDATE photos SET sold = sold + 1 WHERE id = ? AND sold < licences`, photo)
		if err != nil {
			return none(err, "buy")
		}
		if n, _ := r.RowsAffected(); n == 0 {
			return ErrSoldOut
		}
		return nil
	})
}

// Ordered reports that a request was met.
func (d *DB) Ordered(ctx context.Context, request string, photo int64) (bool, error) {
	found, err := gather(ctx, d, []int64{photo}, oneNumber, `SELECT id FROM orders WHERE photo = ? AND request = ?`, photo, request)
	return len(found) > 0, err
}

// Sold counts a photo's orders, and what the photo's row says of them.
func (d *DB) Sold(ctx context.Context, photo int64) (orders, row int64, err error) {
	return totals(gather(ctx, d, []int64{photo}, twoNumbers, `SELECT (SELECT count(*) FROM orders WHERE photo = p.id), sold FROM p WHERE id = ?`, photo))
}

// Restock leaves so many licences of a photo to be sold. It tells no cache: it is
// for before a photo is first looked at.
func (d *DB) Restock(ctx context.Context, photo, left int64) error {
	return d.changePhoto(ctx, photo, nil, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `UPDATE photos SET licences = sold + ? WHERE id = ?`, left, photo)
		return err
	})
}
