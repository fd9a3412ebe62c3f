package budget

import (
	"testing"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

func TestProtectedWritesOverdrawAPausedNodeBeforeItsSnapshotYields(t *testing.T) {
	c := newTrio(89*mib, 200, 200, 100)
	leader, follower := c.planners[0], c.planners[2]
	exchange := func() {
		c.locals[0].Led = []Partition{{0, []Usage{{Stored: c.stored, Evictable: 80 * mib, Coldness: 1}}}}
		for _, i := range []int{2, 0, 2} {
			local := c.locals[i]
			local.Groups = []store.Group{{Evicts: true}, {Prefix: "job:"}}
			c.planners[i].Update(local)
			c.planners[i].Pause(i == 2)
			for _, m := range c.planners[i].Reports(true) {
				_, _ = c.planners[m.To[0]-'a'].Receive(c.planners[i].self.id, m.Body, local.Now)
			}
		}
	}
	fill := func(w Write) {
		for exchange(); leader.Admit(w); exchange() {
			c.stored += w.Bytes
		}
		leader.Announce(w, 1)
		exchange()
	}

	fill(Write{Bytes: 64 << 10})
	if c.stored > 90*mib-mib/4 || follower.MustYield() {
		t.Errorf("cache writes have filled %d bytes; must yield: %t", c.stored, follower.MustYield())
	}
	fill(Write{Bytes: 64 << 10, Protected: true})
	if want := 90*mib + reserve.ProtectedOverdraft.Of(100*mib); c.stored > want || c.stored < want-mib || !follower.MustYield() {
		t.Errorf("protected writes have filled %d bytes, want %d; must yield: %t", c.stored, want, follower.MustYield())
	}
	leader.Withdraw()
	if exchange(); follower.MustYield() {
		t.Error("the follower yields although no write waits")
	}
}
