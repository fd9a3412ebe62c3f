package store

import (
	"testing"

	"github.com/cachedserver/cached/server/value"
)

func TestFieldsOfALargePackedHashExpireAfterRenameAndMove(t *testing.T) {
	key := []byte("hash")
	for name, transfer := range map[string]func(*DB) bool{
		"Rename": func(db *DB) bool { return db.Rename(key, []byte("renamed")) },
		"Move":   func(db *DB) bool { return db.Move(key, db.At(1)) },
	} {
		ks, db, _ := opened(t, Options{})
		it := db.Create(key, Hash, ListPack, value.EmptyPacked)
		h := value.NewHash(it, &value.Limits{Entries: 128, Bytes: 1000})
		for i := byte(0); it.entry()[0]&isLarge == 0 && i < 255; i++ {
			h.Set([]byte{i}, make([]byte, 1000), 2000)
		}
		it.Remind(2000)
		if it.entry().encoding() != ListPackEx || it.entry()[0]&isLarge == 0 || !transfer(db) {
			t.Fatalf("%s did not transfer a packed hash in a run", name)
		}
		if ks.ExpireStep(3000, 1000); ks.Memory().Keys != 0 {
			t.Errorf("after %s, the hash remains although all its fields have expired", name)
		}
	}
}
