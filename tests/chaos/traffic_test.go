package chaos

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/shard"
)

// shiftEvery equals the interval between a node's reports.
const shiftEvery = 2 * time.Second

// shiftingTraffic reports invented traffic while world.shifting is set, and none otherwise. In
// turns, it draws all leaders to one node and spreads them again.
type shiftingTraffic struct {
	*shard.Log
	world *world
	node  int
}

func (s shiftingTraffic) TakeTraffic() *meta.Traffic {
	t := new(meta.Traffic)
	turn := int(time.Now().UnixNano() / int64(shiftEvery))
	for p := range s.Layout().Durable().Count() {
		if s.world.shifting.Load() && (turn+turn%2*p)%3 == s.node {
			t.Loads = append(t.Loads, meta.Load{Partition: p, Plain: 1000})
		}
	}
	return t
}

// Streaming returns false, so that leaders also move during backups.
func (shiftingTraffic) Streaming() bool { return false }

// leaderMode says which traffic a world's leaders follow.
type leaderMode uint8

const (
	ignoreTraffic leaderMode = iota
	followRealTraffic
	followShiftingTraffic
)

// chooseLeaderMode lets leaders follow the clients, keeps them moving during faults, or keeps them
// spread, each for a third of the seeds. It must be called before start.
func (w *world) chooseLeaderMode() {
	w.leaderMode = []leaderMode{followRealTraffic, followShiftingTraffic, ignoreTraffic}[w.seed%3]
}

func (w *world) configureTraffic(o *cluster.Options, node int, log *shard.Log) {
	switch w.leaderMode {
	case followRealTraffic:
		o.Traffic = log
	case followShiftingTraffic:
		o.Traffic, o.TrafficWindow = shiftingTraffic{log, w, node}, time.Millisecond
	}
}

func (w *world) sumOfTerms() (sum uint64) {
	for _, p := range w.node(0).node.Topology().Partitions {
		sum += p.Term
	}
	return sum
}

func (w *world) electionsWon() (sum uint64) {
	for _, i := range w.running() {
		sum += w.node(i).node.Figures().Elections
	}
	return sum
}

func TestLeaderTransfersReturnNoErrors(t *testing.T) {
	first, seeds := played(1)
	for i := first; i < first+seeds; i++ {
		t.Run(fmt.Sprint("seed ", i), func(t *testing.T) {
			seed := uint64(30*i + 1) // shifting traffic, reliable links and unlimited memory
			w, d := combined(t, seed, 4, true, func(w *world, d *diary) {
				// A leader is announced before its first entry commits, which is when its election is counted.
				for end := time.Now().Add(time.Second); w.electionsWon() < uint64(w.parts) && time.Now().Before(end); {
					time.Sleep(time.Millisecond)
				}
				before, elections, stop := w.sumOfTerms(), w.electionsWon(), make(chan struct{})
				var clients sync.WaitGroup
				for id := range 6 {
					clients.Go(func() { w.combine(d, id+1, stop) })
				}
				w.shifting.Store(true)
				// The traffic shifts as often as the nodes report it, so not every shift moves a leader.
				for shifts := 0; shifts < 4 || shifts < 20 && w.sumOfTerms()-before < 3; shifts++ {
					time.Sleep(shiftEvery)
				}
				w.shifting.Store(false)
				close(stop)
				clients.Wait()
				if now := w.electionsWon(); now != elections || now == 0 {
					w.t.Errorf("%d elections were counted before the transfers and %d afterwards", elections, now)
				}
				if moves := w.sumOfTerms() - before; moves < 3 {
					w.t.Errorf("leaders moved only %d times", moves)
				}
			})
			if counts := w.notes.counts; counts[unknown]+counts[nothing] > 0 {
				t.Errorf("%d requests have an unknown outcome and %d were refused", counts[unknown], counts[nothing])
			}
			d.judge(w)
		})
	}
}

func TestHitRatioSurvivesFollowingTheTraffic(t *testing.T) {
	suite.Long(t)
	checkFault(t, cacheCase{policy: "allkeys-" + eviction.Default, leaderMode: followRealTraffic}, steadyLoss, 1, func(w *world, entry *atomic.Int64) {
		entry.Store(1)
		time.Sleep(20 * time.Second)
		partitions := w.node(1).node.Topology().Partitions
		if slices.ContainsFunc(partitions, func(p cluster.Partition) bool { return p.Leader != name(1) }) {
			w.t.Errorf("%s does not lead all partitions: %+v", name(1), partitions)
		}
	})
}
