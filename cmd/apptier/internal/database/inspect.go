package database

import (
	"context"
	"fmt"
)

// This file serves the operations page and the drills. It reads each database directly, without routing.

// Shard describes the rows that one database holds. Number 0 is the main database.
type Shard struct {
	Number                 int
	Photos, Orders, Outbox int64
	Err                    error // why the shard is unavailable
}

// Shards returns the main database and all shards, in order.
func (d *DB) Shards(ctx context.Context) ([]Shard, error) {
	return onAll(ctx, d, func(ctx context.Context, shard *DB) ([]Shard, error) {
		s := Shard{Number: shard.shard}
		s.Err = shard.primary.QueryRowContext(ctx, `SELECT (SELECT count(*) FROM photos), (SELECT count(*) FROM orders), (SELECT count(*) FROM outbox)`).
			Scan(&s.Photos, &s.Orders, &s.Outbox)
		return []Shard{s}, nil
	})
}

// Locations returns the shard that stores each photo.
func (d *DB) Locations(ctx context.Context) (map[int64]int, error) {
	list, err := onAll(ctx, d, func(ctx context.Context, shard *DB) ([][2]int64, error) {
		rows, err := shard.primary.QueryContext(ctx, fmt.Sprintf(`SELECT id, %d FROM photos`, shard.shard))
		return collect(rows, err, twoNumbers)
	})
	shards := map[int64]int{}
	for _, row := range list {
		shards[row[0]] = int(row[1])
	}
	return shards, err
}

// SetOffline starts or ends a simulated outage. A shard has no process of its own to kill, so SetOffline renames
// its tables. Every statement on the shard then fails, in every process.
func (d *DB) SetOffline(ctx context.Context, shard int, offline bool) error {
	count, err := d.ShardCount(ctx)
	if err != nil {
		return err
	}
	if shard < 1 || shard > count {
		return fmt.Errorf("database shard %d does not exist", shard)
	}
	for _, from := range []string{"buckets", "photos", "outbox"} {
		to, db := from+"_offline", d.shards[shard].primary
		if !offline {
			from, to = to, from
		}
		if _, err := db.ExecContext(ctx, `SELECT 1 FROM `+to+` LIMIT 0`); err == nil {
			continue
		}
		if _, err := db.ExecContext(ctx, `ALTER TABLE `+from+` RENAME TO `+to); err != nil {
			return fmt.Errorf("database shard %d (%s) is missing or unusable: %w", shard, d.shards[shard].name, err)
		}
	}
	d.replicated(ctx)
	return nil
}
