package shard_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRenamedValueIsValidUntilTheNextInvalidation(t *testing.T) {
	for _, size := range []int{1, transferWrite * 3 / 4} { // copied, and staged
		synctest.Test(t, func(t *testing.T) {
			f := newTransferFake(t)
			c := f.client(0)
			expect := func(when, want string) {
				if got := c.do("EXISTS", f.dst); got != want {
					t.Errorf("%d bytes, %s: EXISTS returns %s, want %s", size, when, got, want)
				}
				f.settle()
				if !slices.Equal(f.nodes[1].state(t), f.nodes[2].state(t)) {
					t.Errorf("%d bytes, %s: the replicas differ", size, when)
				}
			}
			rename := func(concurrentTag string) {
				c.do("LEASEFILL", f.src, "*", "VALUE", strings.Repeat("v", size), "TAGS", "2", "first", "tag")
				f.lag.Store(int64(time.Second)) // the invalidation reaches the destination first
				done := make(chan string)
				go func() { done <- f.client(1).do("INVALIDATETAG", concurrentTag) }()
				time.Sleep(50 * time.Millisecond)
				f.lag.Store(0)
				if got := f.exec(0, "RENAME "+f.src+" "+f.dst) + <-done; got != "*1 +OK+OK" {
					t.Fatalf("RENAME and INVALIDATETAG return %s", got)
				}
			}
			c.do("INVALIDATETAG tag")
			rename("other")
			expect("after an earlier invalidation", ":1")
			c.do("INVALIDATETAG tag")
			expect("after a later invalidation", ":0")
			rename("tag")
			expect("after a concurrent invalidation", ":0")
			f.nodes[2].mute.Store(true)
			rename("other")
			expect("with an unreachable member", ":0")
		})
	}
}
