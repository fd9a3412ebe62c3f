package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/value"
)

// hashToRelocate fills a hash with inline fields, fields in chunks and fields in runs, and returns a
// name in another stripe.
func hashToRelocate(t *testing.T, fields int) (ks *Keyspace, h *hashes, dst string) {
	ks, db, _ := opened(t, Options{Stripes: 4})
	h = &hashes{t: t, db: db, m: map[string]map[string]string{}}
	for i := range fields {
		h.set("src", fmt.Sprint(i), strings.Repeat("v", i%1500))
		if i < 500 { // other keys share the first pages
			h.set(fmt.Sprint("other", i), "f", "v")
		}
		if i == 100 {
			h.set("src", "early run", strings.Repeat("v", 100_000))
		}
	}
	h.set("src", "run", strings.Repeat("v", 100_000))
	for i := 0; dst == "" || ks.StripeOf(0, []byte(dst)) == ks.StripeOf(0, []byte("src")); i++ {
		dst = fmt.Sprint("dst", i)
	}
	h.m[dst] = h.m["src"]
	delete(h.m, "src")
	return ks, h, dst
}

func TestRenameHandsOverPagesWithoutCopyingThem(t *testing.T) {
	ks, h, dst := hashToRelocate(t, 10_000)
	addresses := func(key string) (all []*byte) {
		it, _, _ := h.db.ReadItem([]byte(key))
		v := value.OpenHash(it, &itemLimits)
		for i := 1; i < 10_000; i += 3 {
			f, _ := v.Get(fmt.Append(nil, i))
			all = append(all, &f.Value[0])
		}
		return all
	}
	before, copied := addresses("src"), 0
	h.db.Rename([]byte("src"), []byte(dst))
	for i, at := range addresses(dst) {
		if at != before[i] {
			copied++
		}
	}
	if copied == 0 || copied > len(before)/10 {
		t.Errorf("%d of %d fields were copied; want only those in shared pages", copied, len(before))
	}
	h.set(dst, "new", strings.Repeat("v", 1000))
	h.check(ks)
}

func TestRenameLeavesTheChunksThatASnapshotWants(t *testing.T) {
	ks, h, dst := hashToRelocate(t, 1000)
	h.db.Capture([]byte("src"), []byte("name"), 0)
	c := ks.captures.all["name"]
	want, _ := treePiece(&c.record, 0, 1<<20)
	h.db.Rename([]byte("src"), []byte(dst))
	h.set(dst, "1", "changed")
	if got, _ := treePiece(&c.record, 0, 1<<20); string(got) != string(want) {
		t.Error("the captured value has changed")
	}
	ks.ExpireCaptures(1)
	h.check(ks)
}
