package database

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cluster/ring"
)

// shardSchema adapts the main schema. A shard's users table stays empty. Requests are unique per photo, because
// orders from different shards can end up on one.
var shardSchema = strings.NewReplacer(" REFERENCES users(id)", "", "request TEXT NOT NULL UNIQUE", "request TEXT NOT NULL",
	"INDEX IF NOT EXISTS orders_photo", "UNIQUE INDEX IF NOT EXISTS orders_photo").Replace(schema)

// shardedTables lists what moves with a bucket, parents first. An order gets a new ID on its new shard.
var shardedTables = []struct{ name, key, columns string }{
	{"photos", "id", "id, artist, title, place, story, camera, scene, seed, width, height, price, licences, sold, created"},
	{"tags", "photo", "photo, tag"},
	{"orders", "photo", "request, photo, buyer, price, created"},
}

// place assigns the buckets to shards 1 to count, with the consistent hashing that cached uses for partitions.
// Each added shard takes an equal share, and no bucket moves between the older shards.
func place(count int) (owners placement) {
	var nodes []ring.Node
	var current [][]ring.NodeID
	for n := 1; n <= count; n++ {
		nodes = append(nodes, ring.Node{ID: strconv.Itoa(n)})
		current = ring.Place(buckets, 1, nodes, current)
	}
	for b, ids := range current {
		owners[b], _ = strconv.Atoi(ids[0])
	}
	return owners
}

// Reshard adds shards until there are at least count, and moves photos to them while the site runs. If it is
// interrupted, all data stays available, and the next call finishes the work. Only one call may run at a time.
func Reshard(ctx context.Context, o Options, count int) error {
	if count > MaxShards {
		return fmt.Errorf("cannot split the database into %d shards; the limit is %d", count, MaxShards)
	}
	ctx = context.WithValue(ctx, primaryKey{}, true)
	o.fsync = true // a power failure must not keep a move's second commit and lose its first
	d, err := Open(ctx, o)
	if err != nil {
		return err
	}
	defer d.Close()
	have, err := d.ShardCount(ctx)
	for n := have + 1; err == nil && n <= count; n++ {
		err = d.createShard(ctx, d.shards[n])
	}
	if err != nil {
		return fmt.Errorf("cannot create a database shard: %w", err)
	}
	count = max(have, count)
	if _, err := d.primary.ExecContext(ctx, `INSERT INTO shard_counts (count) VALUES (?) ON CONFLICT DO NOTHING`, count); err != nil {
		return err
	}
	for _, shard := range d.shards[1 : count+1] {
		if err := shard.forgetOld(ctx); err != nil {
			return fmt.Errorf("%w: shard %d: %w", ErrUnavailable, shard.shard, err)
		}
	}
	for bucket, owner := range place(count) {
		if err := d.moveBucket(ctx, int64(bucket), d.shards[owner]); err != nil {
			return fmt.Errorf("cannot move photos to database shard %d: %w", owner, err)
		}
	}
	return nil
}

// ShardCount returns the number of shards, or 0 if the main database holds all photos.
func (d *DB) ShardCount(ctx context.Context) (count int, err error) {
	err = d.row(forUpkeep(ctx), `SELECT coalesce(max(count), 0) FROM shard_counts`).Scan(&count)
	return count, none(err, "shard count")
}

// createShard creates an empty shard that has an outbox for every known region.
func (d *DB) createShard(ctx context.Context, shard *DB) error {
	tables := shardSchema
	if d.postgres {
		if err := d.createDatabase(ctx, shard.name); err != nil {
			return err
		}
		tables = postgresSchema(tables)
	}
	if _, err := shard.primary.ExecContext(ctx, tables); err != nil {
		return err
	}
	rows, err := d.primary.QueryContext(ctx, `SELECT id FROM regions`)
	regions, err := collect(rows, err, oneNumber)
	for _, id := range regions {
		err = cmp.Or(err, shard.registerRegion(ctx, int(id)))
	}
	for err == nil && !d.replicated(ctx) { // the standbys must have the shard before anybody reads from it
		err = sleep(ctx, mostLag)
	}
	return err
}

// moveBucket moves a bucket in three commits, and a crash after any of them is harmless:
//
//  1. The target stores a copy. Nobody is routed to it yet, and another attempt overwrites it.
//  2. The source deletes its rows and names the new owner. It has held the bucket's lock since before the copy.
//  3. The main database names the new owner, so that finding it no longer depends on the source.
func (d *DB) moveBucket(ctx context.Context, bucket int64, target *DB) error {
	for d.placement()[bucket] < target.shard {
		source := d.shards[d.placement()[bucket]]
		err := source.inTx(ctx, func(from *sql.Tx) error {
			if err := setOwner(ctx, from, bucket, source.shard, target.shard); err != nil {
				return err
			}
			if err := target.inTx(ctx, func(to *sql.Tx) error { return copyBucket(ctx, from, to, bucket, target.shard) }); err != nil {
				return err
			}
			return deleteBucket(ctx, from, bucket)
		})
		if err != nil && !errors.Is(err, errMoved) {
			return err
		}
		if learnErr := d.learn(ctx, source); learnErr != nil || d.placement()[bucket] == source.shard {
			return cmp.Or(learnErr, err)
		}
	}
	_, err := d.primary.ExecContext(ctx, `UPDATE buckets SET owner = ? WHERE id = ? AND owner < ?`, target.shard, bucket, target.shard)
	return err
}

func copyBucket(ctx context.Context, from, to *sql.Tx, bucket int64, owner int) error {
	if err := deleteBucket(ctx, to, bucket); err != nil {
		return err
	}
	for _, t := range shardedTables {
		width := strings.Count(t.columns, ",") + 1
		rows, err := from.QueryContext(ctx, fmt.Sprintf(`SELECT %s FROM %s WHERE %s %% %d = ?`, t.columns, t.name, t.key, buckets), bucket)
		list, err := collect(rows, err, func(row *[]any) (fields []any) {
			*row = make([]any, width)
			for i := range *row {
				fields = append(fields, &(*row)[i])
			}
			return fields
		})
		insert := fmt.Sprintf(`INSERT INTO %s (%s) VALUES (?%s)`, t.name, t.columns, strings.Repeat(", ?", width-1))
		for i := 0; err == nil && i < len(list); i++ {
			_, err = to.ExecContext(ctx, insert, list[i]...)
		}
		if err != nil {
			return err
		}
	}
	_, err := to.ExecContext(ctx, `INSERT INTO buckets (id, owner) VALUES (?, ?) ON CONFLICT DO NOTHING`, bucket, owner)
	return err
}

func deleteBucket(ctx context.Context, tx *sql.Tx, bucket int64) error {
	for _, t := range slices.Backward(shardedTables) {
		if _, err := tx.ExecContext(ctx, fmt.Sprintf(`DELETE FROM %s WHERE %s %% %d = ?`, t.name, t.key, buckets), bucket); err != nil {
			return err
		}
	}
	return nil
}
