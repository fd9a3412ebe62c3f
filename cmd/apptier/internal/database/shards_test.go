package database_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

const catalogue = 192

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func seeded(t *testing.T) (*database.DB, string) {
	file := filepath.Join(t.TempDir(), "x.db")
	d := open(t, file)
	must(t, d.Seed(t.Context(), catalogue, "hash"))
	return d, file
}

func reshard(t *testing.T, file string, count int) error {
	return database.Reshard(t.Context(), database.Options{File: file}, count)
}

func buy(ctx context.Context, d *database.DB, request string, photo int64) error {
	return d.Buy(ctx, request, photo, 1, &database.Stain{Cache: "photo", Key: fmt.Sprint(photo)})
}

// rows counts the photos and orders in all databases, whether or not they are routed to.
func rows(t *testing.T, d *database.DB) (photos, orders int64) {
	list, err := d.Shards(t.Context())
	must(t, err)
	for _, s := range list {
		must(t, s.Err)
		photos, orders = photos+s.Photos, orders+s.Orders
	}
	return photos, orders
}

func TestAnAddedShardTakesAnEqualShareAndNothingElseMoves(t *testing.T) {
	for count := 2; count <= database.MaxShards; count++ {
		before, sizes := database.Place(count-1), map[int]int{}
		for bucket, owner := range database.Place(count) {
			if sizes[owner]++; owner != before[bucket] && owner != count {
				t.Errorf("adding shard %d moves bucket %d from %d to %d", count, bucket, before[bucket], owner)
			}
		}
		for n := 1; n <= count; n++ {
			if extra := sizes[n] - len(before)/count; extra < 0 || extra > 1 {
				t.Errorf("buckets on %d shards: %v", count, sizes)
			}
		}
	}
}

func TestShardsAnswerLikeOneDatabase(t *testing.T) {
	t.Parallel()
	single, _ := seeded(t)
	sharded, file := seeded(t)
	must(t, reshard(t, file, 3))
	for _, a := range asks() {
		answer := func(d *database.DB) string {
			v, err := a.call(t.Context(), d)
			if stains, ok := v.([]database.Stain); ok {
				v = len(stains) // each outbox numbers its own rows
			}
			b, _ := json.Marshal(v)
			return fmt.Sprint(times.ReplaceAllString(string(b), ""), " ", err)
		}
		if want, got := answer(single), answer(sharded); got != want || strings.Contains(got, "unavailable") {
			t.Errorf("%s:\n got %s\nwant %s", a.name, got, want)
		}
	}
}

func TestReshardingLosesNoConcurrentPurchase(t *testing.T) {
	t.Parallel()
	_, file := seeded(t)
	reshardUnderLoad(t, file)
}

func reshardUnderLoad(t *testing.T, file string) {
	d := open(t, file)
	photos, orders := rows(t, d)
	var done atomic.Bool
	var sold atomic.Int64
	var wg sync.WaitGroup
	for worker := range 2 {
		own := open(t, file)
		wg.Go(func() {
			for i := int64(0); i < 5 || !done.Load(); i++ {
				if err := buy(t.Context(), own, fmt.Sprint(worker, "-", i), 1+i*7%catalogue); err == nil {
					sold.Add(1)
				} else if !errors.Is(err, database.ErrSoldOut) {
					t.Error(err)
				}
				if cards, err := own.Latest(t.Context(), 0, 1000); err != nil || int64(len(cards)) != photos {
					t.Errorf("a list has %d of %d photos, error %v", len(cards), photos, err)
					return
				}
				time.Sleep(time.Millisecond) // SQLite's write lock is not fair
			}
		})
	}
	err := errors.Join(reshard(t, file, 2), reshard(t, file, 3))
	done.Store(true)
	wg.Wait()
	if p, o := rows(t, d); err != nil || p != photos || o != orders+sold.Load() {
		t.Errorf("%d photos and %d orders, want %d and %d; error %v", p, o, photos, orders+sold.Load(), err)
	}
}

// A trigger stops the move before one of its commits, which leaves the same state as a crash at that point.
func TestAnInterruptedMoveKeepsAllDataAvailable(t *testing.T) {
	for name, c := range map[string]struct{ file, event string }{
		"after the copy":            {"x-shard-1.db", "DELETE ON photos"},
		"after the source's commit": {"x.db", "UPDATE ON buckets"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, file := seeded(t)
			must(t, reshard(t, file, 1))
			raw, err := sql.Open("sqlite", filepath.Join(filepath.Dir(file), c.file))
			must(t, err)
			defer raw.Close()
			_, err = raw.Exec(`CREATE TRIGGER crash BEFORE ` + c.event + ` BEGIN SELECT RAISE(ABORT, 'crash'); END`)
			must(t, err)
			if err := reshard(t, file, 2); err == nil || !strings.Contains(err.Error(), "crash") {
				t.Fatalf("the move was not interrupted: %v", err)
			}
			_, err = raw.Exec(`DROP TRIGGER crash`)
			must(t, err)
			for photo := int64(1); photo <= 64; photo++ {
				must(t, buy(t.Context(), d, "one request for all photos", photo))
			}
			check := func() {
				orders, err := open(t, file).Orders(t.Context(), 1, 0, 1000)
				cards, listErr := open(t, file).Latest(t.Context(), 0, 1000)
				if must(t, errors.Join(err, listErr)); len(orders) != 64 || len(cards) != catalogue {
					t.Errorf("%d orders and %d photos are visible", len(orders), len(cards))
				}
			}
			check()
			must(t, reshard(t, file, 0))
			check()
			list, err := d.Shards(t.Context())
			if must(t, err); list[1].Photos != catalogue/2 || list[2].Photos != catalogue/2 || list[1].Orders+list[2].Orders != 64 {
				t.Errorf("after the move has resumed: %+v", list)
			}
		})
	}
}

func TestOtherShardsWorkWhileOneIsOffline(t *testing.T) {
	t.Parallel()
	_, file := seeded(t)
	must(t, reshard(t, file, 1))
	d := open(t, file) // believes that shard 1 owns everything
	must(t, reshard(t, file, 2))
	other, err := database.Open(t.Context(), database.Options{File: file, Region: 2})
	must(t, err)
	defer other.Close()
	must(t, d.SetOffline(t.Context(), 1, true))
	for bucket, owner := range database.Place(2) {
		if err := buy(t.Context(), d, "request", int64(64+bucket)); errors.Is(err, database.ErrUnavailable) != (owner == 1) {
			t.Errorf("a purchase on shard %d: %v", owner, err)
		}
	}
	if cards, err := d.Latest(t.Context(), 0, 1000); !errors.Is(err, database.ErrPartial) || len(cards) != catalogue/2 {
		t.Errorf("a list has %d photos, error %v", len(cards), err)
	}
	if stains, err := other.Outbox(t.Context(), 0); !errors.Is(err, database.ErrPartial) || len(stains) != 32 {
		t.Errorf("the other region sees %d invalidations, error %v", len(stains), err)
	}
}

func TestALateCleanupKeepsANewerInvalidationWithTheSameID(t *testing.T) {
	d, _ := seeded(t)
	older, newer := database.Stain{Key: "older"}, database.Stain{Key: "newer"}
	must(t, d.Broadcast(t.Context(), &older))
	must(t, d.Cleaned(t.Context(), older))
	must(t, d.Broadcast(t.Context(), &newer))
	must(t, d.Cleaned(t.Context(), older))
	if pending, err := d.Pending(t.Context(), newer); err != nil || !pending || newer.ID != older.ID {
		t.Errorf("pending: %t, IDs %d and %d, error %v", pending, older.ID, newer.ID, err)
	}
}

func TestADatabaseFromBeforeShardingKeepsItsData(t *testing.T) {
	t.Parallel()
	d, file := seeded(t)
	must(t, buy(t.Context(), d, "earlier", 7))
	must(t, d.Transact(t.Context(), func(tx *sql.Tx) error { // leaves the schema of release 91a1520
		_, err := tx.Exec(`DROP TABLE buckets; DROP TABLE shard_counts; DROP INDEX orders_photo`)
		return err
	}))
	for _, count := range []int{0, 3} {
		must(t, reshard(t, file, count))
		ordered, err := d.Ordered(t.Context(), "earlier", 7)
		if photos, orders := rows(t, d); err != nil || !ordered || photos != catalogue || orders != 1 {
			t.Errorf("with %d shards: %d photos, %d orders, order found: %t, error %v", count, photos, orders, ordered, err)
		}
	}
}
