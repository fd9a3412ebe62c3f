package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/activity"
)

// explainedKeys maps keys to a part of their explanation.
type explainedKeys struct {
	*splitCluster
	want map[string]string
}

func TestExplanationsSurviveSplitsAndMoves(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := &explainedKeys{startSplitCluster(t), map[string]string{}}
		defer g.close()
		defer g.kill()
		prefixes := []string{"stays:", "early:", "late:"}
		for _, prefix := range prefixes {
			g.dial(0).expect("PREFIX SET "+prefix+"page: QUOTA 20000 POLICY allkeys-lru", "OK")
		}
		for round, change := range []func(){
			func() { g.colocate("early:") }, // between the stripes of the only partition
			func() {
				g.dial(1).expect("NODE SPLIT COLOCATE early:", "OK")
				time.Sleep(20 * time.Second) // replicas and leaders move to the spare node
			},
			func() { g.colocate("late:") },
			func() {},
		} {
			for _, prefix := range prefixes {
				g.removeKeys(prefix, round)
			}
			g.check(fmt.Sprint("before change ", round))
			change()
			g.awaitRest()
			g.check(fmt.Sprint("after change ", round))
		}
		if !g.partitioned() {
			t.Error("the cluster has not split")
		}
		g.colocate("!early:")
		for key, want := range g.want {
			if strings.HasPrefix(key, "early:") && (want != "state exists" || g.clients[0].Do("EXISTS "+key).Int == 0) {
				g.want[key] = "records go back to" // and not a removal from before the key was colocated
			}
		}
		g.awaitRest()
		g.check("after a removal")
	})
}

func (g *explainedKeys) awaitRest() {
	g.await("resting replicas", func() bool { return g.healthy() && g.servers[0].Node().Meta().CheckColocation() == nil })
}

func (g *explainedKeys) colocate(prefix string) {
	g.awaitRest()
	quota := "PREFIX SET " + strings.TrimPrefix(prefix, "!") + "page: POLICY allkeys-lru QUOTA "
	g.dial(0).expect(quota+"100000", "OK") // a move needs room for the copies
	defer g.dial(0).expect(quota+"20000", "OK")
	if plan, err := g.servers[1].Node().Colocate(g.t.Context(), prefix); err != nil || plan.Total.Keys+plan.Released.Keys == 0 {
		g.t.Fatalf("plan %+v, error %v", plan, err)
	}
}

// removeKeys writes keys and removes some in every way. It also removes keys that an earlier round has left or removed.
func (g *explainedKeys) removeKeys(prefix string, round int) {
	p := g.dial(round % len(g.servers))
	name := func(kind string, round, i int) string { return fmt.Sprint(prefix, kind, ":", 1000+100*round+i) }
	run := func(commands, key, want string) {
		if reply := p.do(strings.ReplaceAll(commands, "KEY", key)); strings.Contains(reply, "ERR") {
			g.t.Fatalf("%s: %s", commands, reply)
		}
		g.want[key] = want
	}
	for i := range 4 {
		run("SET KEY v", name("kept", round, i), "state exists")
		run("SET KEY v; DEL KEY", name("deleted", round, i), "cause deleted")
		run("SET KEY v PX 100", name("expired", round, i), "cause expired")
		run("EXISTS KEY", name("never", round, i), "records go back to")
	}
	if round > 0 {
		run("PEXPIRE KEY 100", name("kept", round-1, 0), "cause expired")
		run("SET KEY v PX 100", name("deleted", round-1, 0), "cause expired")
		run("SET KEY v", name("deleted", round-1, 1), "state exists")
	}
	for i := range 30 {
		run("SETRANGE KEY 1000 x", name("page", round, i), "state exists")
	}
	time.Sleep(2 * time.Second)
	evicted := 0
	for key, want := range g.want {
		if strings.HasPrefix(key, prefix+"page:") && want == "state exists" && p.do("EXISTS "+key) == "0" {
			g.want[key] = "cause evicted for the quota"
			evicted++
		}
	}
	if evicted == 0 {
		g.t.Fatalf("the quota of %s evicted nothing", prefix)
	}
}

// check asks the nodes in turn.
func (g *explainedKeys) check(when string) {
	for key, want := range g.want {
		srv := g.servers[int(key[len(key)-1])%len(g.servers)]
		x, err := srv.Explain(0, []byte(key), func(string) bool { return true })
		if err != nil {
			g.t.Fatal(err)
		}
		if strings.Contains(key, ":page:") && want == "state exists" && g.clients[0].Do("EXISTS "+key).Int == 0 {
			want = "cause evicted for the quota" // a split divides the quota
		}
		if !strings.Contains(fmt.Sprint(x.Facts), want) || len(x.Warnings) > 0 {
			g.t.Errorf("%s: got %v %v, want %q", when, x.Facts, x.Warnings, want)
		}
		g.checkNodes(srv, key, x)
	}
}

func (g *explainedKeys) checkNodes(srv *Server, key string, x *activity.Explanation) {
	if len(x.Nodes) != 3 {
		g.t.Errorf("%s is on %v", key, x.Nodes)
	}
	for i, other := range g.servers {
		stored := other.Keyspace.Inspect(0, []byte(key), srv.Clock.Millis()).Exists
		if x.Value != nil && stored != slices.Contains(x.Nodes, string(virtualID(i))) {
			g.t.Errorf("%s is on %v, but its presence on node %d is %v", key, x.Nodes, i, stored)
		}
	}
}
