package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// shardTimeout keeps an unresponsive shard from holding up the results of the others.
const shardTimeout = 3 * time.Second

// gather runs a query in parallel on the shards of the given photos, or on all shards if photos is nil, and returns the
// rows in no order. The query reads photos from the table p, and its first column is never NULL.
func gather[T any](ctx context.Context, d *DB, photos []int64, fields func(*T) []any, query string, args ...any) (all []T, err error) {
	err = d.route(ctx, func(ctx context.Context, owners placement) error {
		wanted := map[int][]int64{}
		for b := range int64(buckets) {
			if photos == nil || slices.ContainsFunc(photos, func(id int64) bool { return bucketOf(id) == b }) {
				wanted[owners[b]] = append(wanted[owners[b]], b)
			}
		}
		all, err = onEach(ctx, slices.Collect(maps.Keys(wanted)), func(ctx context.Context, n int) ([]T, error) {
			list, err := queryBuckets(ctx, d.shards[n], wanted[n], fields, query, args)
			if errors.Is(err, errMoved) {
				err = d.moved(ctx, d.shards[n])
			}
			return list, err
		})
		return err
	})
	return all, err
}

// onAll calls read for the main database and for every shard, whether or not it owns a bucket.
func onAll[T any](ctx context.Context, d *DB, read func(context.Context, *DB) ([]T, error)) ([]T, error) {
	count, err := d.ShardCount(ctx)
	if err != nil {
		return nil, err
	}
	numbers := make([]int, count+1)
	for n := range numbers {
		numbers[n] = n
	}
	return onEach(ctx, numbers, func(ctx context.Context, n int) ([]T, error) { return read(ctx, d.shards[n]) })
}

// onEach calls read for some shards in parallel, and joins the results.
func onEach[T any](ctx context.Context, shards []int, read func(context.Context, int) ([]T, error)) ([]T, error) {
	if len(shards) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, shardTimeout)
		defer cancel()
	}
	lists, errs := make([][]T, len(shards)), make([]error, len(shards))
	var wg sync.WaitGroup
	for i, n := range shards {
		wg.Go(func() {
			if lists[i], errs[i] = read(ctx, n); errs[i] != nil {
				errs[i] = fmt.Errorf("cannot read database shard %d: %w", n, errs[i])
			}
		})
	}
	wg.Wait()
	switch err := errtext.Join(errs...); {
	case err == nil:
		return slices.Concat(lists...), nil
	case slices.Contains(errs, nil):
		return slices.Concat(lists...), errtext.Classify(ErrPartial, err)
	default:
		return nil, errtext.Classify(ErrUnavailable, err)
	}
}

// queryBuckets runs a query on some buckets of a shard, or returns errMoved. The outer join tells the two
// empty cases apart: a query without results yields one row of NULLs, and a failed ownership check yields no row.
func queryBuckets[T any](ctx context.Context, shard *DB, owned []int64, fields func(*T) []any, query string, args []any) (list []T, err error) {
	rows, err := shard.query(ctx, fmt.Sprintf(`WITH p AS NOT MATERIALIZED (SELECT * FROM photos WHERE id %% %d IN %s)
		SELECT q.* FROM (SELECT count(*) AS n FROM buckets WHERE id IN %[2]s AND owner = %d) owned
		LEFT JOIN (%s) q ON true WHERE owned.n = %d`, buckets, sqlList(owned), shard.shard, query, len(owned)), args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var row T
		if err := rows.Scan(fields(&row)...); err != nil {
			var first, other any
			if rows.Scan(append([]any{&first}, slices.Repeat([]any{&other}, len(fields(&row))-1)...)...) == nil && first == nil {
				err = nil
			}
			return nil, err
		}
		list = append(list, row)
	}
	if rows.Err() != nil || list == nil {
		return nil, cmp.Or(rows.Err(), errMoved)
	}
	return list, nil
}

// sqlList formats IDs for the IN operator. The list starts with an impossible ID, because it must not be empty.
func sqlList(ids []int64) string {
	texts := []string{"-1"}
	for _, id := range ids {
		texts = append(texts, strconv.FormatInt(id, 10))
	}
	return "(" + strings.Join(texts, ",") + ")"
}
