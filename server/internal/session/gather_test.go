package session_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
)

// countingScript increments ARGV[1] keys whose names it computes, and returns their sum.
const countingScript = `"local sum = 0 for i = 1, tonumber(ARGV[1]) do sum = sum + redis.call('INCR', 'job:' .. i) end return sum"`

// startSpread starts three nodes that are 0.5 ms apart, and waits until each leads some partitions.
func startSpread(t *testing.T, args ...string) *virtualNodes {
	v := startVirtual(t, 3, append(args, "--maxmemory", "8gb")...)
	(&sizedDeployment{virtualNodes: v}).awaitSpreadLeaders()
	v.network.Set(sim.Options{MinDelay: time.Millisecond / 2, MaxDelay: time.Millisecond / 2})
	return v
}

// soleLeader returns the node that leads all partitions as the observer sees them, or -1.
func (v *virtualNodes) soleLeader(observer int) int {
	partitions := v.servers[observer].Node().Topology().Partitions
	for _, p := range partitions {
		if p.Leader != partitions[0].Leader {
			return -1
		}
	}
	return slices.IndexFunc(v.servers, func(srv *Server) bool { return srv.Node().ID() == partitions[0].Leader })
}

func TestFewBlockingPopsGatherLeadersThroughFailovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startSpread(t)
		defer v.close()
		for i := range 4 {
			v.clients[i%3].Expect("RPUSH b job", "(integer) 1")
			v.clients[i%3].Do("BRPOP a b 1")
			time.Sleep(350 * time.Millisecond)
		}
		first := v.soleLeader(0)
		if first < 0 {
			t.Fatal("the leaders have not gathered")
		}
		v.network.Partition([]cluster.NodeID{virtualID(first)}, []cluster.NodeID{virtualID((first + 1) % 3), virtualID((first + 2) % 3)})
		time.Sleep(5 * time.Second)
		second := v.soleLeader((first + 1) % 3)
		if second < 0 || second == first {
			t.Fatalf("the sole leader after the failure of %d is %d", first, second)
		}
		v.network.HealAll()
		time.Sleep(15 * time.Second)
		if got := v.soleLeader(first); got != second {
			t.Fatalf("the sole leader has changed from %d to %d", second, got)
		}
		before := v.servers[first].Node().Topology().Partitions
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := v.servers[second].Node().Drain(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if got := v.soleLeader(first); got < 0 || got == second {
			t.Fatalf("the sole leader after the shutdown of %d is %d", second, got)
		}
		for p, after := range v.servers[first].Node().Topology().Partitions {
			if after.Term != before[p].Term+1 {
				t.Errorf("the shutdown moved the leader of partition %d %d times", p, after.Term-before[p].Term)
			}
		}
	})
}

func TestScriptWithManyRoundTripsGathersLeadersOrIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startSpread(t)
		defer v.close()
		c := v.clients[1]
		sha := c.Text("SCRIPT LOAD " + countingScript)
		c.Expect("CONFIG SET leaders-follow-traffic no", "OK", "EVALSHA "+sha+" 0 200", "(integer) 200")
		if v.soleLeader(0) >= 0 {
			t.Fatal("the leaders have gathered despite the setting")
		}
		c.Expect("CONFIG SET leaders-follow-traffic yes", "OK")
		time.Sleep(time.Until(time.Now().Truncate(2 * time.Second).Add(2500 * time.Millisecond))) // between two reports
		for _, srv := range v.servers {                                                           // the first request to gather is refused
			srv.Cluster.Shards.SetFollowsTraffic(false)
			time.AfterFunc(120*time.Millisecond, func() { srv.Cluster.Shards.SetFollowsTraffic(true) })
		}
		began := time.Now()
		c.Expect("EVALSHA "+sha+" 0 3000", "(integer) 3200")
		if took := time.Since(began); took > time.Second/2 || v.soleLeader(0) < 0 { // virtual time counts only round trips
			t.Fatalf("the script took %v, and the sole leader is %d", took, v.soleLeader(0))
		}

		c.Expect("CONFIG SET replicas 1", "OK")
		time.Sleep(10 * time.Second)
		v.network.Set(sim.Options{MinDelay: 10 * time.Millisecond, MaxDelay: 10 * time.Millisecond})
		c.Expect("EVALSHA "+sha+" 0 200", "(integer) 600")
		for range 20 {
			c.Do("RPUSH h job")
			c.Do("BRPOP g f e d c b a h 1")
		}
		want := []cluster.Workload{{Kind: "script", Name: sha}, {Kind: "queue", Name: "BRPOP", Keys: `"a" "b" "c" ...`}}
		c.expectCostly(want)
		c.Expect("ACL SETUSER viewer on nopass +node", "OK", "AUTH viewer x", "OK")
		want[1].Keys = ""
		c.expectCostly(want)
	})
}

func (c *client) expectCostly(want []cluster.Workload) {
	c.T.Helper()
	var s cluster.Status
	if err := json.Unmarshal(c.Do("NODE STATUS").Str, &s); err != nil {
		c.T.Fatal(err)
	}
	for _, w := range want {
		if !slices.ContainsFunc(s.Costly, func(got cluster.CostlyWorkload) bool { return got.Workload == w }) {
			c.T.Errorf("%+v is missing from %+v", w, s.Costly)
		}
	}
}
