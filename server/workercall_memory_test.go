package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/reserve"
)

func TestWriteThatWaitsForEvictionCountsAsClientInput(t *testing.T) {
	const size = 30_000
	srv, c := startFullWithHeap(t, new(modelHeap))
	resume := srv.ks.Pacer().Add(reserve.Reader{Copies: func() int64 { return 1 }, Limit: func() int64 { return 0 }, Timeout: time.Hour})
	defer resume()
	srv.ks.Charge(reserve.Feeds, 4<<20)
	defer srv.ks.Charge(reserve.Feeds, -4<<20)
	charged := func() bool { return srv.ks.ChargedTo(reserve.Clients) >= size }

	c.Send("SET k " + strings.Repeat("v", size))
	if !c.Silent(50 * time.Millisecond) {
		t.Fatal("the write did not wait for eviction")
	}
	servertest.Eventually(t, "the arguments are charged", charged)
	resume()
	c.AwaitReplies("OK")
	servertest.Eventually(t, "the charge ends", func() bool { return !charged() })
}

func TestProtectedWriteDoesNotWaitForAPausedEviction(t *testing.T) {
	srv, c := startFullWithHeap(t, new(modelHeap))
	c.Do("PREFIX SET job: POLICY noeviction")
	defer srv.ks.Pacer().Add(reserve.Reader{Copies: func() int64 { return 1 }, Limit: func() int64 { return 0 }, Timeout: time.Hour})()
	excess := 512<<10 - srv.ks.Over()
	srv.ks.Charge(reserve.Feeds, excess)
	defer srv.ks.Charge(reserve.Feeds, -excess)

	cache := dial(t, srv)
	cache.Send("SET k v")
	c.Send("SET job:1 v")
	c.AwaitReplies("OK")
	if !cache.Silent(50 * time.Millisecond) {
		t.Error("the cache write did not wait for eviction")
	}
}

// Nothing reads the snapshot, as if its disk or client hung.
func TestJobsDisplaceTheKeysOfAStalledSnapshot(t *testing.T) {
	srv, c := startFullWithHeap(t, new(modelHeap))
	c.Do("PREFIX SET job: POLICY noeviction")
	sn, err := srv.ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	defer srv.ks.Pacer().Add(reserve.Reader{Copies: sn.Copies, Limit: func() int64 { return 1 << 20 }, Timeout: time.Hour})()

	for i := range 200 {
		c.Expect(fmt.Sprintf("SETRANGE job:%d 99999 x", i), "(integer) 100000")
	}

	read := 0
	for r, _ := sn.Next(); r != nil; r, _ = sn.Next() {
		read++
	}
	if sn.Err() != nil || read != sn.Keys() {
		t.Errorf("the snapshot has %d of %d keys: %v", read, sn.Keys(), sn.Err())
	}
}
