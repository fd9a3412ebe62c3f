package store

import (
	"testing"

	"github.com/cachedserver/cached/protocol"
)

// TestAKeyLivesThroughTheMillisecondOfItsExpiry, as in Redis (now > when), but not where an
// entry of version 1 is run again.
func TestAKeyLivesThroughTheMillisecondOfItsExpiry(t *testing.T) {
	const at = 5000
	for _, c := range []struct {
		version uint8
		now     int64
		lives   bool
	}{
		{1, at - 1, true}, {1, at, false},
		{protocol.LatestEntryVersion, at, true}, {protocol.LatestEntryVersion, at + 1, false},
		{0, at, true}, {0, at + 1, false},
	} {
		ks, err := Open(Options{Stripes: 1})
		if err != nil {
			t.Fatal(err)
		}
		db, key := ks.View(), []byte("k")
		db.SetVersion(c.version)
		db.Begin(at-100, false)
		db.LockKey(key)
		db.SetString(key, []byte("v"), at)
		db.Begin(c.now, false)
		if _, lives := db.Get(key); lives != c.lives {
			t.Errorf("version %d, %d ms after the expiry: lives %v", c.version, c.now-at, lives)
		}
		if deleted := db.Delete(key); deleted != c.lives {
			t.Errorf("version %d, %d ms after the expiry: deleted %v", c.version, c.now-at, deleted)
		}
		db.Unlock()
		if err := ks.Close(); err != nil {
			t.Error(err)
		}
	}
}
