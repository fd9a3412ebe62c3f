package database_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/postgres/postgrestest"
	"github.com/cachedserver/cached/internal/test/suite"
)

func open(t *testing.T, file string) *database.DB {
	t.Helper()
	d, err := database.Open(t.Context(), database.Options{File: file})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// ask is a call, whose answer has to be the same from both databases.
type ask struct {
	name string
	call func(context.Context, *database.DB) (any, error)
}

func asks() []ask {
	type ctx = context.Context
	type db = *database.DB
	stain := func() *database.Stain {
		return &database.Stain{Cache: "profile", Key: "ingrid", Tags: []string{"a", "b"}}
	}
	return []ask{
		{"photo", func(c ctx, d db) (any, error) { return d.Photo(c, 7) }},
		{"no photo", func(c ctx, d db) (any, error) { return d.Photo(c, 7777) }},
		{"cards", func(c ctx, d db) (any, error) { return d.PhotoCards(c, []int64{3, 4, 7777}) }},
		{"latest", func(c ctx, d db) (any, error) { return d.Latest(c, 5, 10) }},
		{"search", func(c ctx, d db) (any, error) { return d.Search(c, "MIST a", 1, 10) }},
		{"search for what is special in patterns", func(c ctx, d db) (any, error) { return d.Search(c, `%_\ '`, 0, 10) }},
		{"search for other letters", func(c ctx, d db) (any, error) { return d.Search(c, "tromsø", 0, 10) }},
		{"profile", func(c ctx, d db) (any, error) { return d.Profile(c, "ingrid", 18) }},
		{"artists", func(c ctx, d db) (any, error) { return d.Artists(c, 8) }},
		{"account", func(c ctx, d db) (any, error) { return d.Account(c, "mateo") }},
		{"best sellers", func(c ctx, d db) (any, error) { return d.BestSellers(c, 5) }},
		{"rename", func(c ctx, d db) (any, error) {
			return nil, d.SetProfile(c, database.User{ID: 1, Name: "<b>Ø?", City: "$1", Bio: "it's"}, stain())
		}},
		{"profile after the change", func(c ctx, d db) (any, error) { return d.Profile(c, "ingrid", 18) }},
		{"search for a capital outside ASCII", func(c ctx, d db) (any, error) { return d.Search(c, "<B>ø", 0, 10) }},
		{"photos by", func(c ctx, d db) (any, error) { return d.PhotosBy(c, 1, 3, 5) }},
		{"revoke", func(c ctx, d db) (any, error) { return nil, d.Revoke(c, "token", time.Now().Add(time.Hour), stain()) }},
		{"revoked", func(c ctx, d db) (any, error) { return d.Revoked(c, "token") }},
		{"end sessions", func(c ctx, d db) (any, error) { return nil, d.NextGeneration(c, 2, stain()) }},
		{"generation", func(c ctx, d db) (any, error) { return d.Generation(c, 2) }},
		{"restock", func(c ctx, d db) (any, error) { return nil, d.Restock(c, 9, 1) }},
		{"buy", func(c ctx, d db) (any, error) { return nil, d.Buy(c, "wish", 9, 3, stain()) }},
		{"the same again", func(c ctx, d db) (any, error) { return nil, d.Buy(c, "wish", 9, 3, stain()) }},
		{"the last is sold", func(c ctx, d db) (any, error) { return nil, d.Buy(c, "other", 9, 3, stain()) }},
		{"ordered", func(c ctx, d db) (any, error) { return d.Ordered(c, "wish", 9) }},
		{"not ordered", func(c ctx, d db) (any, error) { return d.Ordered(c, "other", 9) }},
		{"orders", func(c ctx, d db) (any, error) { return d.Orders(c, 3, 0, 10) }},
		{"outbox", func(c ctx, d db) (any, error) { return d.Outbox(c, 0) }},
		{"upload", func(c ctx, d db) (any, error) {
			return nil, d.AddUpload(c, database.Upload{ID: "it's", Artist: 1, Title: "Pier", Price: 1200, Edit: "{}"})
		}},
		{"publish", func(c ctx, d db) (any, error) {
			return d.Publish(c, database.Upload{ID: "it's", Artist: 1, Title: "Pier"}, 30, 20, stain())
		}},
		{"publish again", func(c ctx, d db) (any, error) {
			return d.Publish(c, database.Upload{ID: "it's", Artist: 1, Title: "Pier"}, 30, 20, stain())
		}},
		{"too late to fail", func(c ctx, d db) (any, error) { return nil, d.FailUpload(c, "it's", "late") }},
		{"the upload", func(c ctx, d db) (any, error) { return d.Upload(c, "it's") }},
		{"no upload", func(c ctx, d db) (any, error) { return d.Upload(c, "its") }},
		{"waiting uploads", func(c ctx, d db) (any, error) { return d.WaitingUploads(c, 0) }},
		{"published", func(c ctx, d db) (any, error) {
			photos, uploads, err := d.Published(c)
			return []int64{photos, uploads}, err
		}},
		{"revenue", func(c ctx, d db) (any, error) { return d.Revenue(c) }},
		{"cleaned", func(c ctx, d db) (any, error) {
			s := stain()
			s.Key = "cleaned"
			if err := errors.Join(d.Broadcast(c, s), d.Cleaned(c, *s)); err != nil {
				return nil, err
			}
			return d.Pending(c, *s)
		}},
	}
}

// times differ between two databases that are filled one after the other.
var times = regexp.MustCompile(`"(Joined|Created|When|Sent)":"[^"]*"`)

func TestPostgreSQL(t *testing.T) {
	suite.Long(t)
	servers := postgrestest.Start(t, "db-3")
	if servers.Ready(t.Context(), "db-1", "db-4") {
		t.Error("Ready accepts another standby in place of one that has not started")
	}
	url := servers.URL("db-1", "db-2")
	t.Run("answers as SQLite does", func(t *testing.T) { alike(t, open(t, url)) })
	t.Run("a transaction whose connection breaks runs again", func(t *testing.T) { broken(t, open(t, url)) })
	r := behind(t, servers.URL("db-2"))
	t.Run("a visitor sees what he wrote while the replica is behind", func(t *testing.T) { seesOwnWrites(t, open(t, url), r) })
	t.Run("reads see a write with two standbys", func(t *testing.T) { twoStandbys(t, servers) })
	t.Run("no region caches a row that is older than the invalidation", func(t *testing.T) {
		regions(t, newRegion(t, 1, servers.URLFrom("db-1", "db-2")), newRegion(t, 2, servers.URLFrom("db-2", "db-1")), r)
	})
	t.Run("resharding loses no concurrent purchase", func(t *testing.T) { reshardUnderLoad(t, url) })
	t.Run("the recipe for replicas runs", func(t *testing.T) {
		const apart = "&search_path=recipe"
		recipe(t, pool(t, servers.URL("db-1")+apart), pool(t, servers.URL("db-2")+apart))
	})
}

// broken ends the server's side of a transaction at different points.
func broken(t *testing.T, d *database.DB) {
	for _, when := range []string{"by a statement of it", "before the commit"} {
		var runs int
		err := d.Transact(t.Context(), func(tx *sql.Tx) error {
			var pid int
			if err := tx.QueryRowContext(t.Context(), `SELECT pg_backend_pid()`).Scan(&pid); err != nil {
				return err
			}
			if runs++; runs > 1 {
				return nil
			}
			if when == "before the commit" {
				return d.Transact(t.Context(), func(other *sql.Tx) error { return end(t.Context(), other, pid) })
			}
			return end(t.Context(), tx, pid)
		})
		if err != nil || runs != 2 {
			t.Errorf("ended %s: %d runs, %v", when, runs, err)
		}
	}
}

func end(ctx context.Context, tx *sql.Tx, pid int) error {
	_, err := tx.ExecContext(ctx, `SELECT pg_terminate_backend(?, 1000)`, pid)
	return err
}

// alike fills both databases and compares what they answer.
func alike(t *testing.T, server *database.DB) {
	lite := open(t, filepath.Join(t.TempDir(), "x.db"))
	for _, d := range []*database.DB{lite, server} {
		for range 2 { // the second finds it filled
			if err := d.Seed(t.Context(), 450, "hash"); err != nil {
				t.Fatal(err)
			}
		}
	}
	rows := 0
	for _, a := range asks() {
		want, werr := a.call(t.Context(), lite)
		got, gerr := a.call(t.Context(), server)
		w, _ := json.Marshal(want)
		g, _ := json.Marshal(got)
		if times.ReplaceAllString(string(w), "") != times.ReplaceAllString(string(g), "") || !errors.Is(gerr, werr) {
			t.Errorf("%s:\nSQLite     %s, %v\nPostgreSQL %s, %v", a.name, w, werr, g, gerr)
		}
		if len(w) > 20 {
			rows++
		}
	}
	if rows < 10 {
		t.Errorf("only %d calls answered with rows", rows)
	}
}
