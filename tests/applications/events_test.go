package applications

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// event is a row of the table. When happen returns, its fault has been repaired.
type event struct {
	name   string
	happen func(*site, []*shop)
	sample bool // it also runs without NIGHTLY

	megabytes int  // of maxmemory, if not 64
	alone     bool // it takes all CPUs, so no other event runs beside it

	delays      bool // a command may wait for longer than a second
	closes      bool // the clients lose their node
	abrupt      bool // they lose it without notice, so a reply can be lost
	disconnects int  // how often a subscriber loses its own node, or a node that may owe it a message
}

const unlimited = math.MaxInt

var events = []event{
	{name: "leader crash", happen: func(s *site, _ []*shop) { s.crash(s.leader) }, delays: true, disconnects: 1, sample: true},
	{name: "leader stall", happen: func(s *site, _ []*shop) { s.stall(s.leader) }, delays: true, disconnects: 1},
	{name: "leader cut", happen: func(s *site, _ []*shop) { s.cut(s.leader) }, delays: true, disconnects: 1},
	{name: "client follower crash", happen: func(s *site, _ []*shop) { s.crash(s.clients) }, closes: true, abrupt: true, disconnects: 1},
	{name: "client follower stall", happen: func(s *site, _ []*shop) { s.stall(s.clients) }, delays: true},
	// Subscribers can return to the node until HAProxy notices the cut.
	{name: "client follower cut", happen: func(s *site, _ []*shop) { s.cut(s.clients) }, delays: true, disconnects: unlimited, sample: true},
	{name: "idle follower crash", happen: func(s *site, _ []*shop) { s.crash(s.idle) }, sample: true},
	{name: "idle follower stall", happen: func(s *site, _ []*shop) { s.stall(s.idle) }},
	{name: "idle follower cut", happen: func(s *site, _ []*shop) { s.cut(s.idle) }},
	{name: "rolling restart", happen: (*site).restartInTurn, closes: true, disconnects: 2},
	// Subscribers keep reconnecting while the cluster is down.
	{name: "full restart", happen: (*site).restartAll, delays: true, closes: true, disconnects: unlimited},
	{name: "split", happen: (*site).split, delays: true},
	{name: "burst", happen: (*site).burst, delays: true, megabytes: 256, alone: true},
}

// tolerated returns how much of a harm the event may do to a program. Each exception follows from the
// library's own behavior when a connection breaks or a reply is late.
func (e event) tolerated(c cell, h harm) int {
	switch {
	case h == disconnect:
		return e.disconnects
	case h == ownTimeout:
		return unlimited // redis-rb waits for 1 s, which a failover or a busy machine can exceed
	case (h == failure || h == exit) && e.closes:
		return unlimited
	case h == lostUpdate && e.closes && (c.language == "ruby" || c.language == "node"):
		return 1 // redis-rb and ioredis reconnect, and send MULTI ... EXEC without WATCH
	case h == staleWrite && e.delays && c.language == "ruby":
		return 1 // redis-rb abandons a write after its timeout and resends it, and the first copy still runs
	case h == lostJob && e.abrupt:
		return 1 // the reply that carried the job
	case h == lostJob && e.closes && c.language == "python":
		return 1 // RQ needs its connection between popping a job and running it
	}
	return 0
}

// TestEvents runs a transaction, a subscriber and a worker in four languages through each event, and logs
// what they end up with. CACHED_BIN selects another binary, such as an earlier release.
func TestEvents(t *testing.T) {
	suite.Applications(t)
	rows := make([]string, len(events))
	t.Cleanup(func() {
		t.Logf("outcomes for the transaction, the subscriber and the worker:\n%s", strings.Join(rows, ""))
	})

	for i, e := range events {
		if !e.sample && suite.Nightly(0, 1) == 0 {
			continue
		}
		t.Run(e.name, func(t *testing.T) {
			if !e.alone {
				t.Parallel()
			}
			for _, cells := range e.measure(t) {
				rows[i] += fmt.Sprintf("%-21s | %-6s | %-44s | %-34s | %s\n", e.name, cells[0].language, cells[0], cells[1], cells[2])
				for _, c := range cells {
					e.check(t, c)
				}
			}
		})
	}
}

func (e event) check(t *testing.T, c cell) {
	for h, n := range c.harms {
		if limit := e.tolerated(c, h); n > limit {
			t.Errorf("%s, %s %s: %s %d, want at most %d", e.name, c.language, c.role, h, n, limit)
		}
	}
}

// measure returns the three cells of each language.
func (e event) measure(t *testing.T) (cells [][3]cell) {
	s := startSite(t, cmp.Or(e.megabytes, 64))
	shops := startShops(s)
	s.assignRoles()
	news := startPublisher(t, s.leader)
	for _, p := range shops {
		s.do("INCRBY", p.language+":balance", "50")
		if !p.awaitNews(news) {
			t.Fatalf("the %s subscriber receives nothing", p.language)
		}
	}

	e.happen(s, shops)
	check(t, s.cluster.AwaitHealthy(patience))

	// Every program must work again. Meanwhile, delayed writes and disconnects have time to arrive.
	before := map[*shop]int{}
	for _, p := range shops {
		before[p] = p.transaction.count("ordered")
	}
	for _, p := range shops {
		if !eventually(recoveryTime, func() bool { return p.transaction.count("ordered") >= before[p]+10 }) {
			t.Errorf("%s, %s transaction: it takes no more orders", e.name, p.language)
		}
	}

	pauseShops(t, shops)
	for _, p := range shops {
		cells = append(cells, [3]cell{p.judgeTransaction(s), p.judgeSubscriber(news), p.judgeWorker(s)})
	}
	return cells
}

// faultTime is long enough for the cluster to declare a node failed, and shorter than cluster-write-timeout.
const faultTime = 5 * time.Second

func (s *site) crash(n *testcluster.Node) {
	n.Kill()
	time.Sleep(faultTime)
	check(s.t, n.Start())
}

func (s *site) stall(n *testcluster.Node) {
	check(s.t, n.Pause())
	time.Sleep(faultTime)
	check(s.t, n.Resume())
}

// cut separates a node from the other nodes, but not from its clients.
func (s *site) cut(n *testcluster.Node) {
	for _, other := range s.others(n) {
		check(s.t, errors.Join(s.network.Cut(n.Index, other.Index), s.network.Cut(other.Index, n.Index)))
	}
	time.Sleep(faultTime)
	s.network.Heal()
}

func (s *site) restartInTurn([]*shop) {
	for _, n := range []*testcluster.Node{s.idle, s.clients, s.leader} {
		check(s.t, n.Restart())
		check(s.t, s.cluster.AwaitHealthy(patience))
	}
}

// restartAll stops the cluster as the manual describes, with idle workers. The clients' node returns long before the others.
func (s *site) restartAll(shops []*shop) {
	pauseShops(s.t, shops)
	awaitRQ(s)
	s.do("NODE", "PREPARESTOP")
	for _, n := range []*testcluster.Node{s.idle, s.leader, s.clients} {
		check(s.t, n.Stop(patience))
	}

	check(s.t, s.clients.Start())
	for _, p := range shops {
		check(s.t, os.Remove(filepath.Join(p.dir, "pause")))
	}
	time.Sleep(outageTime)
	check(s.t, errors.Join(s.leader.Start(), s.idle.Start()))
}

func (s *site) split([]*shop) {
	run(s.t, "", nil, peer.Binary(s.t), "split", "--yes", "--profile", s.dir).wait()
	check(s.t, s.cluster.AwaitSettled(patience))
}
