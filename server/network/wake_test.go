package network

import (
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestEachParkedConnectionIsWoken parks connections and wakes them at every moment that a
// seed can find: before the loop has noted that they park, while it goes to sleep, when it
// changes its way of waiting. `make soak` plays 100,000 rounds on each path, and TEST_SEED=n
// plays one seed again.
func TestEachParkedConnectionIsWoken(t *testing.T) {
	suite.Extended(t)
	rounds := 1000
	if suite.IsSoak() {
		rounds = 100_000
	}
	seed := suite.Seed(t)
	for _, path := range []string{"loops", "loops beside others", "goroutines"} {
		t.Run(path, func(t *testing.T) {
			p := parking{}
			o := Options{Goroutines: path == "goroutines", Loops: 2, Limits: DefaultLimits(),
				Now: func() time.Time { return time.Now().Add(time.Duration(p.ahead.Load()) * 10 * time.Millisecond) }}
			if path == "loops beside others" {
				o.HandedOver = p.turnOver
			}
			p.world = start(t, o)
			p.play(seed, rounds)
		})
	}
}

// parking is a server whose connections park, and what happens to it meanwhile.
type parking struct {
	*world
	given, ahead atomic.Uint64 // see Options.HandedOver; how far the clock is
	busy         atomic.Bool   // others are given work in each iteration
	done         atomic.Bool
}

func (p *parking) turnOver() uint64 {
	if p.busy.Load() {
		return p.given.Add(1)
	}
	return p.given.Load()
}

// play has four clients park, rounds times in all.
func (p *parking) play(seed uint64, rounds int) {
	const clients = 4
	var wakers, parkers sync.WaitGroup
	for i := range 2 {
		wakers.Go(func() { p.wake(rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
	for i := range clients {
		c := p.dial()
		parkers.Go(func() { c.park(rand.New(rand.NewPCG(seed, uint64(100+i))), rounds/clients) })
	}
	parkers.Wait()
	p.done.Store(true)
	wakers.Wait()
}

// wake answers whoever waits, at any moment, and changes how loops wait.
func (p *parking) wake(r *rand.Rand) {
	for !p.done.Load() {
		switch r.IntN(64) {
		case 0:
			p.busy.Store(r.IntN(2) == 0)
		case 1:
			p.ahead.Add(uint64(r.IntN(3)))
		case 2:
			p.srv.SetProcessors(1 + r.IntN(8))
		case 3:
			p.srv.Each(func(c *Conn) { c.Wake() }) // for an earlier parking, say
		case 4:
			time.Sleep(time.Duration(r.IntN(2500)) * time.Microsecond) // the loop goes to sleep
		}
		if p.toy.release("now") == 0 {
			for range r.IntN(8) {
				runtime.Gosched()
			}
		}
	}
	p.toy.release("now")
}

// park sends commands that wait, alone and amid others, whole and in pieces.
func (c *client) park(r *rand.Rand, rounds int) {
	for range rounds {
		var script strings.Builder
		var want []string
		for range 1 + r.IntN(3) {
			switch r.IntN(4) {
			case 0:
				script.WriteString("PING\r\n")
				want = append(want, "+PONG")
			case 1:
				script.WriteString("SELF\r\n")
				want = append(want, "$4", "self")
			default:
				script.WriteString("WAIT\r\n")
				want = append(want, "$3", "now")
			}
		}
		c.renew()
		text := script.String()
		cut := r.IntN(2 * len(text))
		if cut < len(text) {
			c.push("%s", text[:cut])
			text = text[cut:]
		}
		c.push("%s", text)
		for _, line := range want {
			got, err := c.r.ReadString('\n')
			if strings.TrimRight(got, "\r\n") != line {
				c.showIfStuck(err)
				c.Errorf("got %q (%v), want %q", got, err, line)
				return
			}
		}
	}
}
