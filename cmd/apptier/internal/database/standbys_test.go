package database_test

import (
	"testing"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/postgres"
)

// twoStandbys writes through a pool that reads from db-2. The visitor's next request uses a pool that
// reads from db-3, which has stopped replaying.
func twoStandbys(t *testing.T, servers postgres.Group) {
	slow := behind(t, servers.URL("db-3"))
	await(t, func() bool { return slow.db.QueryRow(`SELECT count(*) FROM users`).Scan(new(int)) == nil })
	writer, reader := open(t, servers.URL("db-1", "db-2", "db-3")), open(t, servers.URL("db-1", "db-3", "db-2"))
	drain(t, writer)
	slow.pause()
	defer slow.resume()

	ctx, visitor := database.For(t.Context(), 0)
	stain := &database.Stain{Cache: "profile", Key: "ingrid"}
	if err := writer.SetProfile(ctx, database.User{ID: 1, Name: "Renamed"}, stain); err != nil {
		t.Fatal(err)
	}
	await(t, func() bool { return name(t, t.Context(), writer) == "Renamed" })
	if name(t, t.Context(), reader) == "Renamed" {
		t.Fatal("the second pool does not read from the paused standby")
	}
	next, _ := database.For(t.Context(), writer.Wrote(visitor))
	if got := name(t, next, reader); got != "Renamed" {
		t.Errorf("the visitor reads %q after writing", got)
	}
	if pending, err := writer.Outbox(t.Context(), 0); err != nil || len(pending) > 0 || stain.ID != 0 {
		t.Errorf("the invalidation is released before db-3 has the change: outbox %v, ID %d, error %v", pending, stain.ID, err)
	}
	slow.resume()
	await(t, func() bool { return drain(t, writer) > 0 })
}
