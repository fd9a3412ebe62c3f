package database

import (
	"path/filepath"
	"testing"
)

// TestAFileOfAnEarlierReleaseIsOpened: its outbox knew no regions, and what waits there is still
// told.
func TestAFileOfAnEarlierReleaseIsOpened(t *testing.T) {
	file := filepath.Join(t.TempDir(), "db")
	old := (&DB{count: &counters{}}).pool(Options{Connections: 1}, openSQLite(file, false))
	_, err := old.Exec(`CREATE TABLE outbox (id INTEGER PRIMARY KEY, cache TEXT NOT NULL, key TEXT NOT NULL, tags TEXT NOT NULL, created INTEGER NOT NULL);
		INSERT INTO outbox (cache, key, tags, created) VALUES ('profile', 'ingrid', '', unixepoch() * 1000 - 5000)`)
	if err != nil {
		t.Fatal(err)
	}
	old.Close()
	for range 2 {
		d, err := Open(t.Context(), Options{File: file})
		if err != nil {
			t.Fatal(err)
		}
		waiting, err := d.Outbox(t.Context(), 0)
		if err != nil || len(waiting) != 1 || waiting[0].Key != "ingrid" {
			t.Errorf("the outbox holds %v, %v", waiting, err)
		}
		d.Close()
	}
}

func TestOpenAddsTheTableOfRevokedTokens(t *testing.T) {
	file := filepath.Join(t.TempDir(), "db")
	for range 2 {
		d, err := Open(t.Context(), Options{File: file})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := d.primary.Exec(`DROP TABLE revoked_tokens`); err != nil { // leaves the previous schema
			t.Error(err)
		}
		d.Close()
	}
}
