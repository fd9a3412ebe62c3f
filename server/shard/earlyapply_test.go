package shard_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/engine"
)

// shortScript is script for a script whose previous run was short.
func (n *node) shortScript(lines ...string) string {
	return n.runScript(engine.Batch{WasBrief: true}, func() {}, lines...)
}

// started returns a fifth of a round trip after it has started a request.
func started(request func() string) <-chan string {
	reply := make(chan string, 1)
	go func() { reply <- request() }()
	time.Sleep(roundTrip / 5)
	return reply
}

func TestScriptsWaitNeitherForPlainWritesNorForHeldReads(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		script := func() string { return leader.shortScript("INCR n") }
		plain, first := started(func() string { return f.client(1).do("INCR n") }), started(script)
		read, second := started(func() string { return f.client(1).look("GET n") }), started(script)
		if got, replies := leader.has("n"), len(plain)+len(first)+len(read)+len(second); got != "$1 3" || replies != 0 {
			t.Errorf("before the first commit, the leader has %s and has sent %d replies", got, replies)
		}
		if got := <-plain + <-first + <-read + <-second; got != ":1:2$1 2:3" {
			t.Errorf("replies: %s", got)
		}
		f.allHave(t, "n", "$1 3")
	})
}

func TestAHeldReadNeverReturnsAValueThatWasRolledBack(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		lost := started(func() string { return leader.shortScript("SET old 2") })
		read := started(func() string { return f.client(0).look("GET old") })
		f.move(0, 1)
		if got := <-read; got != "$1 1" {
			t.Errorf("GET: %s", got)
		}
		<-lost
	})
}

func TestPlainWritesAmongScriptsCountOnceThroughRollbacks(t *testing.T) {
	for seed := range uint64(10) {
		afar(t, func(t *testing.T, f *fake, leader *node) {
			const clients, each = 6, 15
			replies := make([]string, clients*each)
			var all sync.WaitGroup
			for i := range clients {
				rnd, c := rand.New(rand.NewPCG(seed, uint64(i))), f.client(i%3)
				all.Go(func() {
					for j := range each {
						if time.Sleep(time.Duration(rnd.Int64N(int64(2 * roundTrip)))); rnd.IntN(2) == 0 {
							replies[i*each+j] = leader.shortScript("INCR n")
						} else {
							replies[i*each+j] = c.look("INCR n")
						}
					}
				})
			}
			rnd := rand.New(rand.NewPCG(seed, clients))
			for range 10 {
				if time.Sleep(time.Duration(rnd.Int64N(int64(10 * roundTrip)))); rnd.IntN(2) == 0 {
					f.move(0, 1)
					f.move(0, 0)
				} else {
					f.checkSnapshot(t, leader)
				}
			}
			all.Wait()
			for i := range replies {
				if !slices.Contains(replies, fmt.Sprint(":", i+1)) {
					t.Fatalf("seed %d: %d is not among the replies %v", seed, i+1, replies)
				}
			}
			f.allHave(t, "n", fmt.Sprint("$2 ", clients*each))
		})
	}
}
