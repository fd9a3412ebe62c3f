package shard_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A transaction reads a counter in its last partition and writes a key in its home. The last partition is
// unlocked while its reply is still in flight. A client that then increments the counter is ordered after
// the transaction, and must see the key.
func TestWriteAfterEarlyUnlockIsOrderedAfterTheWholeTransaction(t *testing.T) {
	for name, transactions := range map[string]int{"single": 1, "grouped": 5} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, tags := newFakeWithSlowParticipant(t)
				var all sync.WaitGroup
				for i := range transactions {
					all.Go(func() { checkEarlyUnlock(t, f, fmt.Sprint(tags[0], i), fmt.Sprint(tags[1], i)) })
				}
				all.Wait()
			})
		})
	}
}

func checkEarlyUnlock(t *testing.T, f *fake, key, counter string) {
	reply := make(chan string, 1)
	go func() { reply <- f.exec(0, "STRLEN "+counter, "SET "+key+" new") }()
	missedAt := 0 // the highest count after which the key was still missing
	for count := 1; count <= 100; count++ {
		time.Sleep(10 * time.Millisecond)
		f.client(1).do("APPEND", counter, "x")
		if f.client(0).do("GET", key) == "$-1" {
			missedAt = count
		}
	}
	var seen int
	got := <-reply
	if _, err := fmt.Sscanf(got, "*2 :%d +OK", &seen); err != nil || missedAt > seen {
		t.Errorf("the transaction replied %q, but %s was still missing at count %d", got, key, missedAt)
	}
}

func TestPlannedTransactionAdmitsReadsOfKeysThatItDoesNotWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, tags := newFakeWithSlowParticipant(t)
		reply := make(chan string, 1)
		go func() { reply <- f.exec(0, "GET "+tags[1], "GET "+tags[0]+"read", "SET "+tags[0]+"written 1") }()
		time.Sleep(10 * time.Millisecond)
		start := time.Now()
		if got := f.client(0).do("MGET", tags[0]+"read", tags[0]+"other"); got != "*2 $-1 $-1" || time.Since(start) > 0 {
			t.Errorf("MGET replied %q after %v", got, time.Since(start))
		}
		if got := <-reply; got != "*3 $-1 $-1 +OK" {
			t.Errorf("the transaction replied %q", got)
		}
	})
}

// A read that passes a transaction is ordered before it, so it must not miss a key that the transaction finds.
func TestAReadOfAKeyThatExpiresDuringATransactionWaitsForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, tags := newFakeWithSlowParticipant(t)
		brief, lasting := tags[0]+"brief", tags[0]+"lasting"
		f.client(0).do("SET", lasting, "v", "EX", "60")
		f.client(0).do("SET", brief, "v", "PX", "30")
		start, reply := time.Now(), make(chan string, 1)
		go func() { reply <- f.exec(0, "EXISTS "+tags[1], "EXISTS "+brief) }()
		time.Sleep(50 * time.Millisecond)
		if got := f.client(0).do("EXISTS", lasting); got != ":1" || time.Since(start) > 50*time.Millisecond {
			t.Errorf("the read of a live key replied %q after %v", got, time.Since(start))
		}
		if got := f.client(0).do("EXISTS", brief); got != ":0" || time.Since(start) < 100*time.Millisecond {
			t.Errorf("the read of the expired key replied %q after %v, want :0 after the transaction", got, time.Since(start))
		}
		if got := <-reply; got != "*2 :0 :1" {
			t.Errorf("the transaction replied %q", got)
		}
	})
}

// newFakeWithSlowParticipant returns a cluster of two partitions, and a hash tag for each. The replies
// of the second partition's leader take 100 ms.
func newFakeWithSlowParticipant(t *testing.T) (f *fake, tags []string) {
	f = newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
	f.ahead.Store(true)
	f.leader(1).replyDelay.Store(int64(100 * time.Millisecond))
	for _, key := range keysAmong(2, 2) {
		tags = append(tags, "{"+key+"}")
	}
	return f, tags
}
