package chaos

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/test/suite"
)

// pageClient writes values of mixed sizes to keys of its own, and verifies every value that it reads. Tests poison
// released buffers, so a buffer that is released too early shows as a wrong value.
type pageClient struct {
	id       int
	maxShift int // values have up to 1<<maxShift bytes
	pages    [3]page
	verified int
}

// page holds the checksums of the values that a key may have. 0 stands for no value.
type page struct {
	acknowledged uint64
	uncertain    []uint64
}

// step sends one command or transaction.
func (c *pageClient) step(s stage, rnd *rand.Rand, n *notes) {
	var calls [][]string
	chosen := rnd.Perm(len(c.pages))[:1+rnd.IntN(3)/2]
	for _, i := range chosen {
		words := []string{[]string{"GET", "SET", "GETSET"}[rnd.IntN(3)], fmt.Sprintf("page:%d:%d", c.id, i)}
		if word := fmt.Sprintf("%016x;", rnd.Uint64()); words[0] != "GET" {
			words = append(words, strings.Repeat(word, 1+rnd.IntN(1<<(c.maxShift-rnd.IntN(10)))/len(word)))
		}
		calls = append(calls, words)
	}
	replies, o := s.act(0, calls, len(calls) > 1 || rnd.IntN(4) == 0)
	if o == wrong || o == done && len(replies) != len(calls) {
		n.strange("%.40q: unexpected replies %.80v", calls, replies)
		return
	}
	for i, words := range calls {
		p := &c.pages[chosen[i]]
		if o == done && words[0] != "SET" && judge(replies[i], nil) == done {
			if c.verified++; !p.mayHold(replies[i].Str) {
				n.strange("%s %s returned a wrong value of %d bytes: %.40q", words[0], words[1], len(replies[i].Str), replies[i].Str)
			}
		}
		switch {
		case words[0] == "GET" || o == nothing:
		case o == done && judge(replies[i], nil) == done:
			p.acknowledged = xxhash.Sum64String(words[2])
		default:
			p.uncertain = append(p.uncertain, xxhash.Sum64String(words[2]))
		}
	}
}

func (p *page) mayHold(value []byte) bool {
	if len(value) == 0 {
		return p.acknowledged == 0
	}
	sum := xxhash.Sum64(value)
	return sum == p.acknowledged || slices.Contains(p.uncertain, sum)
}

// withPageClients runs page clients during f, and checks their results.
func (w *world) withPageClients(f func()) {
	var verified atomic.Int64
	stop := w.startClients(6, func(id int, stop chan struct{}) {
		c, rnd := pageClient{id: id, maxShift: 15 + id}, rand.New(rand.NewPCG(w.seed, uint64(id)+900))
		for burst := 0; ; burst++ {
			pause := time.Millisecond
			if burst%4 == 0 { // the clients start together, so that their writes share entries and speculations
				pause = 300*time.Millisecond - w.notes.now()%(300*time.Millisecond)
			}
			select {
			case <-stop:
				verified.Add(int64(c.verified))
				return
			case <-time.After(pause):
			}
			w.mu.Lock()
			node := rnd.IntN(len(w.nodes))
			w.mu.Unlock()
			c.step(&visit{w: w, node: node, rnd: rnd}, rnd, w.notes)
		}
	})
	time.Sleep(time.Second)
	f()
	if stop(); verified.Load() == 0 {
		w.t.Error("no value was verified")
	}
	w.compareReplicas()
	for _, x := range w.notes.odd {
		w.t.Error(x)
	}
	w.t.Logf("seed %d: %d values verified", w.seed, verified.Load())
}

// newPageWorld alternates between one and several partitions, and between logs in memory and on disk. The logs are
// small, so that they release entries soon.
func newPageWorld(t *testing.T, seed uint64, dir string) *world {
	w := newWorldOf(t, seed, dir, 0, 3)
	w.parts, w.durable, w.logBytes = []int{4, 1}[seed%2], seed/2%2 == 1, 2<<20
	return w
}

func TestValuesOfMixedSizesSurviveFaults(t *testing.T) {
	suite.Long(t)
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // the simulated disks hold every value
	first, seeds := played(suite.Nightly(4, 40))
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			dir := shm(t)
			synctest.Test(t, func(t *testing.T) {
				w := newPageWorld(t, uint64(seed), dir)
				defer w.end()
				w.start()
				w.withPageClients(func() { w.storm(3, 0, nil) })
			})
		})
	}
}

func TestTrafficLeaksNoBuffers(t *testing.T) {
	suite.Long(t)
	leaked := func() int64 {
		for range 3 { // a sync.Pool keeps its contents for two collections
			runtime.GC()
		}
		bufpool.Trim()
		return bufpool.Read().Leaked
	}
	for seed := range uint64(4) {
		dir := shm(t)
		synctest.Test(t, func(t *testing.T) {
			w := newPageWorld(t, seed, dir)
			w.nodes = w.nodes[:3] // a replica that moves leaves its queued requests to the collector
			defer w.end()
			w.start()
			before := leaked()
			w.withPageClients(func() { time.Sleep(3 * time.Second) })
			if n := leaked() - before; n != 0 {
				t.Errorf("seed %d: %d buffers were never released", seed, n)
			}
		})
	}
}
