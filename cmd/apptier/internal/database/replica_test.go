package database_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// lagging is a replica that can be held back.
type lagging struct {
	t  *testing.T
	db *sql.DB
}

func behind(t *testing.T, url string) lagging { return lagging{t, pool(t, url)} }

// pool runs statements as PostgreSQL has them.
func pool(t *testing.T, url string) *sql.DB {
	t.Helper()
	db, err := sql.Open("pgx", url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

func (l lagging) pause()  { l.run("SELECT pg_wal_replay_pause()") }
func (l lagging) resume() { l.run("SELECT pg_wal_replay_resume()") }

func (l lagging) run(q string) {
	l.t.Helper()
	if _, err := l.db.Exec(q); err != nil {
		l.t.Fatal(err)
	}
}

func name(t *testing.T, ctx context.Context, d *database.DB) string {
	t.Helper()
	a, err := d.Account(ctx, "ingrid")
	if err != nil {
		t.Fatal(err)
	}
	return a.Name
}

func seesOwnWrites(t *testing.T, d *database.DB, r lagging) {
	old := name(t, t.Context(), d)
	drain(t, d)
	ctx, visitor := database.For(t.Context(), 0)
	stain := &database.Stain{Cache: "profile", Key: "ingrid"}
	r.pause()
	if err := d.SetProfile(ctx, database.User{ID: 1, Name: "Inga"}, stain); err != nil {
		t.Fatal(err)
	}
	at := d.Wrote(visitor)
	if at == 0 || stain.ID != 0 {
		t.Errorf("position %d, stain %d: the replica cannot have it yet", at, stain.ID)
	}
	next, _ := database.For(t.Context(), at) // his next page
	if got := name(t, next, d); got != "Inga" {
		t.Errorf("who wrote reads %q", got)
	}
	if got := name(t, t.Context(), d); got != old {
		t.Errorf("others read %q: not from the replica", got)
	}
	if told, err := d.Outbox(t.Context(), 0); err != nil || len(told) != 0 {
		t.Errorf("the cache would be told %v before reads see it, %v", told, err)
	}
	r.resume()
	await(t, func() bool { return name(t, t.Context(), d) == "Inga" })
	name(t, next, d)
	if at := d.Wrote(visitor); at != 0 {
		t.Errorf("position %d is kept though the replica has it", at)
	}
	if n := drain(t, d); n != 1 {
		t.Errorf("the cache is to be told of %d changes, want 1", n)
	}
}

// drain empties the outbox, and returns the number of invalidations. A standby that catches up can release one
// between two reads, so each read is followed by its deletions.
func drain(t *testing.T, d *database.DB) (count int) {
	t.Helper()
	seen := map[int64]bool{}
	await(t, func() bool {
		pending, err := d.Outbox(t.Context(), 0)
		for _, s := range pending {
			seen[s.ID] = true
			err = errors.Join(err, d.Cleaned(t.Context(), s))
		}
		if err != nil {
			t.Fatal(err)
		}
		return len(pending) == 0
	})
	return len(seen)
}

func await(t *testing.T, so func() bool) {
	t.Helper()
	for range 1000 {
		if so() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("not within 10 s")
}

// region is a cache and the server of the database beside it.
type region struct {
	db    *database.DB
	names *client.Cache[string]
}

func newRegion(t *testing.T, number int, url string) region {
	t.Helper()
	db, err := database.Open(t.Context(), database.Options{File: url, Region: number})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	c, err := client.Dial(t.Context(), cachetest.NewServer(t).URL())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return region{db, client.NewCache(c, "name", client.JSON[string](), client.Policy{TTL: time.Hour})}
}

func (r region) read(ctx context.Context) (string, error) {
	v, _, err := r.names.GetOrLoad(ctx, "ingrid", func(ctx context.Context) (client.Loaded[string], error) {
		a, err := r.db.Account(ctx, "ingrid")
		return client.Loaded[string]{Value: a.Name}, err
	})
	return v, err
}

// invalidate tells the region's cache what its own replica has replayed, and returns how much
// that was.
func (r region) invalidate(ctx context.Context) (int, error) {
	stains, err := r.db.Outbox(ctx, 0)
	for _, s := range stains {
		if err := r.names.Invalidate(ctx, s.Key); err != nil {
			return 0, err
		}
		if err := r.db.Cleaned(ctx, s); err != nil {
			return 0, err
		}
	}
	return len(stains), err
}

// regions changes a name here, while the replica there is behind and read all the time.
func regions(t *testing.T, here, there region, replica lagging) {
	for round := range 5 {
		before, err := there.read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		name := fmt.Sprint("name ", round)
		replica.pause()
		stain := &database.Stain{Cache: "name", Key: "ingrid"}
		if err := here.db.SetProfile(t.Context(), database.User{ID: 1, Name: name}, stain); err != nil {
			t.Fatal(err)
		}
		if round == 0 {
			overtaken(t, there, before)
		}
		if n, err := there.invalidate(t.Context()); n != 0 || err != nil {
			t.Errorf("%d invalidations came before the row, %v", n, err)
		}
		readAround(t, there, name, replica.resume)
	}
}

// overtaken shows what the outbox prevents: the cache is told by other means, and then reads
// bring the old row back.
func overtaken(t *testing.T, r region, old string) {
	t.Helper()
	if err := r.names.Invalidate(t.Context(), "ingrid"); err != nil {
		t.Fatal(err)
	}
	if got, err := r.read(t.Context()); got != old || err != nil {
		t.Errorf("read %q, %v: the replica was to be behind", got, err)
	}
}

// readAround reads while the replica catches up and the cache is told. No read that begins after
// that may return anything but the new name.
func readAround(t *testing.T, r region, name string, resume func()) {
	t.Helper()
	var told atomic.Bool
	var wg sync.WaitGroup
	stop := make(chan struct{})
	var before, after atomic.Int64
	for range 4 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				late := told.Load()
				got, err := r.read(t.Context())
				switch {
				case err != nil:
					t.Error(err)
					return
				case late && got != name:
					t.Errorf("read %q after the invalidation, want %q", got, name)
				case late:
					after.Add(1)
				case got != name:
					before.Add(1)
				}
			}
		})
	}
	await(t, func() bool { return before.Load() > 20 })
	resume()
	await(t, func() bool {
		n, err := r.invalidate(t.Context())
		if err != nil {
			t.Error(err)
		}
		return n > 0 || err != nil
	})
	told.Store(true)
	await(t, func() bool { return after.Load() > 100 || t.Failed() })
	close(stop)
	wg.Wait()
}

// recipe runs the statements that docs/develop/read-through.md gives those whose database has replicas.
func recipe(t *testing.T, primary, replica *sql.DB) {
	page, err := os.ReadFile("../../../../docs/develop/read-through.md")
	if err != nil {
		t.Fatal(err)
	}
	_, code, _ := strings.Cut(string(page), "```sql\n")
	code, _, _ = strings.Cut(code, "```")
	steps := strings.Split(strings.TrimSpace(code), "\n")
	if len(steps) != 3 {
		t.Fatalf("want three statements: %s", code)
	}
	for _, q := range []string{`CREATE SCHEMA recipe`, `CREATE TABLE regions (name text PRIMARY KEY)`, `INSERT INTO regions VALUES ('eu'), ('us')`,
		`CREATE TABLE outbox (id bigint GENERATED ALWAYS AS IDENTITY (START 17) PRIMARY KEY, region text, key text)`, steps[0]} {
		if _, err := primary.Exec(q); err != nil {
			t.Fatalf("%s: %v", q, err)
		}
	}
	var id int
	var key string
	await(t, func() bool { return replica.QueryRow(steps[1]).Scan(&id, &key) == nil })
	if id != 17 || key != "user:1" {
		t.Errorf("the outbox holds %d, %q", id, key)
	}
	if _, err := primary.Exec(steps[2]); err != nil {
		t.Fatal(err)
	}
	await(t, func() bool { return replica.QueryRow(steps[1]).Scan(&id, &key) == sql.ErrNoRows })
}
