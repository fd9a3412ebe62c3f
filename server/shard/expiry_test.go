package shard_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/store"
)

const expiringFields = 40_000

// fillExpiringHash gives the hash h one lasting field, and expiringFields that expire at the returned time.
func (f *fake) fillExpiringHash(t *testing.T) time.Time {
	t.Helper()
	const each = 1000
	c, at, value := f.client(0), time.Now().Add(time.Minute), strings.Repeat("v", 100)
	c.do("HSET", "h", "lasting", "1")
	for i := 0; i < expiringFields; i += each {
		args := []string{"HSETEX", "h", "PXAT", strconv.FormatInt(at.UnixMilli(), 10), "FIELDS", strconv.Itoa(each)}
		for j := range each {
			args = append(args, fmt.Sprint("f", i+j), value)
		}
		if got := c.do(args...); got != ":1" {
			t.Fatalf("HSETEX: %s", got)
		}
	}
	return at
}

func (n *node) expiredFields() int64 { return n.ks.Stats().ExpiredFields }

func TestExpiredFieldsAreDeletedWithoutWaitingForTicksOrEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 200*time.Microsecond, 0)
		at := f.fillExpiringHash(t)
		time.Sleep(time.Until(at))
		entries := f.nodes[0].applied[0].Load()
		time.Sleep(400 * time.Millisecond) // one tick passes the time, and the next starts the deletion
		for _, n := range f.nodes {
			if got := n.expiredFields(); got != expiringFields {
				t.Errorf("%s has deleted %d of %d fields", n.id, got, expiringFields)
			}
		}
		if got := f.nodes[0].applied[0].Load() - entries; got > 2 {
			t.Errorf("the expiry took %d log entries", got)
		}
	})
}

func TestExpiredFieldsMakeRoomBeforeLiveKeysAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 10*time.Microsecond)
		for _, n := range f.nodes {
			if err := n.ks.SetPolicy("allkeys-lru"); err != nil {
				t.Fatal(err)
			}
			n.ks.SetMaxMemory(2 * fullMemory)
		}
		time.Sleep(time.Second)
		f.write("old", 2*fullMemory)
		time.Sleep(time.Until(f.fillExpiringHash(t)))
		for range 1000 {
			if f.nodes[0].expiredFields() > 0 {
				break
			}
			time.Sleep(time.Millisecond)
		}
		if got := f.nodes[0].expiredFields(); got == 0 || got > expiringFields/4 {
			t.Fatalf("%d of %d fields are deleted; the test needs a backlog", got, expiringFields)
		}
		before := f.evictedBytes()
		if refused := f.write("new", 2<<20); refused != 0 {
			t.Errorf("%d writes were refused", refused)
		}
		if evicted := f.evictedBytes() - before; evicted != 0 {
			t.Errorf("%d bytes of live keys were evicted", evicted)
		}
	})
}

func TestWritesWaitForMassExpiryFromItsStart(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "noeviction"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t, 3, 10*time.Microsecond)
			for _, n := range f.nodes {
				if err := n.ks.SetPolicy(policy); err != nil {
					t.Fatal(err)
				}
				n.ks.SetMaxMemory(16 << 20)
			}
			time.Sleep(time.Second)
			f.write("live", 1<<20)
			// The keys expire at the start of a slot of the timing wheel, so nothing is overdue before.
			c, at := f.client(0), (time.Now().UnixMilli()/4096+2)*4096
			for i := range 110 {
				c.do("SET", fmt.Sprint("brief", i), strings.Repeat("v", 100_000), "PXAT", strconv.FormatInt(at, 10))
			}
			time.Sleep(time.Until(time.UnixMilli(at + 1)))
			for i := range 60 {
				if got := c.do("SET", fmt.Sprint("new", i), strings.Repeat("v", 100_000)); got != "+OK" {
					t.Fatalf("%s: SET %d: %s", policy, i, got)
				}
			}
			if n := f.nodes[0].ks.Stats().Evicted; n != 0 {
				t.Errorf("%s: %d keys were evicted", policy, n)
			}
		})
	}
}

// countExpiry counts the events that the node would publish for the keys in expiryEvents.
func (n *node) countExpiry(_ int, key []byte, why store.Removal) {
	if why != store.Expired && why != store.FieldsExpired {
		return
	}
	if count, ok := n.fake.expiryEvents.Load(string(key)); ok && n.log.PublishesExpiry(0, key) {
		count.(*atomic.Int32).Add(1)
		n.published.Add(1)
	}
}

func TestAnExpiryIsPublishedOnceAcrossAHandover(t *testing.T) {
	for first := range 3 {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, time.Millisecond, 0)
			c := f.client(0)
			for _, line := range []string{"SET before v PX 5", "HSETEX hash PX 5 FIELDS 1 f v", "SET after v PX 500"} {
				f.expiryEvents.Store(strings.Fields(line)[1], new(atomic.Int32))
				c.do(line)
			}
			time.Sleep(10 * time.Millisecond)
			c.do("SET other v")
			f.nodes[first].ks.ExpireIn(0, time.Now().UnixMilli(), 100) // only this replica deletes before the handover
			f.move(0, 1)
			time.Sleep(time.Second)
			for key, count := range f.expiryEvents.Range {
				if n := count.(*atomic.Int32).Load(); n != 1 {
					t.Errorf("node %d deleted first: %d events for %s", first, n, key)
				}
			}
		})
	}
}
