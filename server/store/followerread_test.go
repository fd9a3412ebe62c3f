package store

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/value"
)

func TestFollowerReadsNoticeDeadlines(t *testing.T) {
	_, db, _ := opened(t, Options{Partitions: 16})
	const horizon = 2000
	db.SetString([]byte("lasting"), []byte("v"), 0)
	db.SetString([]byte("later"), []byte("v"), horizon+1)
	db.SetString([]byte("soon"), []byte("v"), horizon)
	db.SetString([]byte("expired"), []byte("v"), 1001)
	db.PutLeased([]byte("fresh"), &value.Lease{Form: value.Filled, Fresh: horizon + 1}, []byte("v"))
	db.PutLeased([]byte("stale soon"), &value.Lease{Form: value.Filled, Fresh: horizon, Stale: 10 * horizon}, []byte("v"))
	db.Begin(1500, false)
	for key, want := range map[string]bool{"absent": false, "lasting": false, "later": false, "soon": true, "expired": true, "fresh": false, "stale soon": true} {
		for name, lookup := range map[string]func([]byte){
			"Get":        func(k []byte) { db.Get(k) },
			"GetFresh":   func(k []byte) { db.GetFresh(k, 1500) },
			"FindLeased": func(k []byte) { db.FindLeased(k, false) },
		} {
			db.BeginFollowerRead(horizon)
			if lookup([]byte(key)); db.SawDeadline() != want {
				t.Errorf("%s of %q: saw a deadline: %v, want %v", name, key, !want, want)
			}
			db.EndFollowerRead()
		}
	}
}

func TestFollowersReportOnlyTheirClientsReads(t *testing.T) {
	ks, db, _ := opened(t, Options{Partitions: 16, Policy: "allkeys-lru"})
	key := func(i int) []byte { return fmt.Appendf(nil, "{a}%d", i) }
	p := layout.New(16).Of(key(0))
	for i := range 400 {
		db.SetString(key(i), []byte("v"), 0)
		db.GetForWrite(key(i))
	}
	ks.ApplyAccessSamples(p, ks.AccessSamples(p, nil), 1000)
	if got := ks.FollowerReads(p, nil); len(got) != 0 {
		t.Errorf("%d writes or samples were reported as reads", len(got))
	}
	db.BeginFollowerRead(0)
	for i := range 200 {
		db.Get(key(i))
	}
	if got := ks.FollowerReads(p, nil); len(got) < 190 || len(got) > 200 {
		t.Errorf("%d of 200 reads were reported", len(got))
	}
}
