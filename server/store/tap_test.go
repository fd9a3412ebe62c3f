package store

import (
	"slices"
	"strconv"
	"testing"
)

// tapped returns a keyspace, a view, and a function that runs one command on a key.
func tapped(t *testing.T) (*Keyspace, *DB, func(key []byte, command func())) {
	ks, err := Open(Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	db := ks.View()
	return ks, db, func(key []byte, command func()) {
		db.LockKey(key)
		db.Begin(1000, false)
		command()
		db.Unlock()
	}
}

func TestTapReportsEachAccessOnce(t *testing.T) {
	ks, db, run := tapped(t)
	tap, k := ks.OpenTap(TapOptions{Rate: 1, Buffer: 100}), []byte("k")
	run(k, func() { db.Get(k) })
	run(k, func() { db.Edit(k, 7) })
	run(k, func() { db.Expire(k, 5000) })
	for _, keep := range []bool{false, true} {
		db.BeginLookups()
		run(k, func() { db.Get(k) })
		db.EndLookups(keep)
	}
	db.MuteLookups(true)
	run(k, func() { db.SetString(k, k, 0) })
	db.MuteLookups(false)
	run(k, func() { db.Evicted(k) })
	run(k, func() { db.Delete(k) })
	run(k, func() { db.Create(k, List, QuickList, 8).Resize(67) })
	db.FlushAll(false)

	got, _ := tap.Take(nil)
	for i := range got {
		got[i].Hash, got[i].Time = 0, 0
	}
	want := []Access{
		{Kind: AccessMiss}, {Kind: AccessWrite, Size: 40}, {Kind: AccessExpire, Size: 56, Expire: 5000},
		{Kind: AccessHit, Size: 56, Expire: 5000}, {Kind: AccessDelete}, {Kind: AccessWrite, Size: 100},
		{Kind: AccessFlush, DB: -1, Partition: -1},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestTapsHaveIndependentRatesAndBuffers(t *testing.T) {
	ks, db, run := tapped(t)
	tenth := ks.OpenTap(TapOptions{Rate: 0.1, Buffer: 1000})
	named := ks.OpenTap(TapOptions{Rate: 1, Buffer: 10, KeyBytes: 100})
	for i := range 2000 {
		if i == 1000 {
			named.Close()
		}
		k := []byte(strconv.Itoa(i))
		run(k, func() { db.Get(k) })
	}
	if list, _ := tenth.Take(nil); len(list) < 150 || len(list) > 250 {
		t.Errorf("sampled %d of 2000 keys at a rate of 0.1", len(list))
	}
	if list, lost := named.Take(nil); len(list) != 10 || lost != 990 || list[3].Key != "3" {
		t.Errorf("got %+v and lost %d, want the first 10 keys and 990", list, lost)
	}
}
