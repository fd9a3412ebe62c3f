package mirror

import (
	"testing"

	"github.com/cachedserver/cached/server/store"
)

// firstPartition is a Source that leads only partition 0.
type firstPartition struct{ Source }

func (firstPartition) LookAtKey(_ *store.DB, p int, _ []byte, _ func()) bool { return p == 0 }

// A key that has moved to another node since the split must not be taken for invalidated.
func TestRecheckSkipsKeysOfOtherLeaders(t *testing.T) {
	ks, err := store.Open(store.Options{Partitions: 16})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	m, l := New(Options{Source: firstPartition{}, Keyspace: ks}), new(link)
	m.tagged = []sentValue{{key: "a"}} // in partition 15
	if m.recheck(l); l.size() > 0 {
		t.Error("the mirror deleted the target's copy")
	}
}
