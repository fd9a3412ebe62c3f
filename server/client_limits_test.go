package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/info"
)

// longName returns a distinct name of 32 KiB.
func longName(i int) string { return fmt.Sprintf("%032768d", i) }

func TestTrackingTableFollowsMaxmemory(t *testing.T) {
	srv := start(t, "--maxmemory", "64mb")
	c := dial(t, srv)
	c.expect("CLIENT TRACKING ON", "OK")
	for i := range 100 {
		c.do("GET " + longName(i))
	}
	if keys, _, _ := srv.tracking.Figures(); keys != 63 {
		t.Errorf("%d keys are tracked in 2 MiB, want 63", keys)
	}
	c.expect("CONFIG SET maxmemory 32mb", "OK")
	if keys, _, _ := srv.tracking.Figures(); keys != 31 {
		t.Errorf("%d keys are tracked in 1 MiB, want 31", keys)
	}
}

func TestSubscriptionsOfOneClientAreLimited(t *testing.T) {
	srv := start(t, "--maxmemory", "64mb")
	c := dial(t, srv)
	refused := 0
	for i := range 300 {
		if strings.HasPrefix(string(c.do("SUBSCRIBE "+longName(i)).Str), "OOM the subscriptions") {
			refused++
		}
	}
	if refused != 47 {
		t.Errorf("%d of 300 subscriptions were refused, want the 47 beyond 8 MiB", refused)
	}
	if reply := c.do("SUBSCRIBE " + longName(0)); reply.Kind != protocol.ArrayKind {
		t.Errorf("repeating a subscription failed: %s", reply.Str)
	}
	if reply := dial(t, srv).do("SUBSCRIBE other"); reply.Kind != protocol.ArrayKind {
		t.Errorf("another client cannot subscribe: %s", reply.Str)
	}
}

func TestWatchBeyondTheLimitAbortsTheTransaction(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb"))
	var reply string
	for i := range 130 {
		reply = c.text("WATCH " + longName(i))
	}
	if !strings.Contains(reply, "OOM the watched keys") {
		t.Errorf("WATCH beyond 8 MiB replied %q", reply)
	}
	c.expect("MULTI", "OK", "SET k v", "QUEUED", "EXEC", string(protocol.ErrExecAbort), "WATCH k", "OK")
}

func TestKeysOfABlockingCommandAreLimited(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb"))
	c.expect("RPUSH q a b", "(integer) 2")
	if reply := c.text("BLPOP" + strings.Repeat(" q", 25_000) + " 0"); !strings.Contains(reply, "OOM the blocking keys") {
		t.Errorf("BLPOP of 25,000 keys replied %q", reply)
	}
	c.do("BLPOP" + strings.Repeat(" q", 2000) + " 0")
	c.expect("LLEN q", "(integer) 1")
}

func TestScriptsOfEvalFollowMaxmemory(t *testing.T) {
	srv := start(t, "--maxmemory", "32mb")
	c := dial(t, srv)
	for i := range 40 {
		c.do(`EVAL "return 1 --` + longName(i) + `" 0`)
	}
	if scripts, _, _ := srv.scripts.Count(); scripts != 31 {
		t.Errorf("%d scripts are cached in 1 MiB, want 31", scripts)
	}
}

func TestInfoCountsTheMemoryOfIdleConnections(t *testing.T) {
	srv := start(t)
	const connections = 100
	before := srv.infoSnapshot(srv.usage(), infoRequest{sections: info.SectionMemory}).Memory.ClientBuffers
	for range connections {
		dial(t, srv).expect("PING", "PONG")
	}
	after := srv.infoSnapshot(srv.usage(), infoRequest{sections: info.SectionMemory}).Memory.ClientBuffers
	if after-before < connections*sessionSize {
		t.Errorf("mem_clients_normal grew by %d bytes for %d connections", after-before, connections)
	}
}

func TestUnsupportedACLNamesWaitForRollingUpgrade(t *testing.T) {
	suite.Long(t)
	old := dial(t, startWithProtocol(t, meta.FeatureRelease6))
	if reply := old.text("ACL SETUSER metrics +info +arcount"); !strings.Contains(reply, "cannot name 'arcount'") {
		t.Errorf("a cluster with older nodes replied %q", reply)
	}
	old.expect("ACL SETUSER metrics +info +hotkeys|get", "OK")
	dial(t, startWithProtocol(t, meta.FeatureRelease7)).expect("ACL SETUSER metrics +info +arcount", "OK")
}

func TestAFullNodeGrantsNoNewLeases(t *testing.T) {
	suite.Long(t)
	for name, srv := range map[string]*Server{"standalone": start(t), "cluster": startWithProtocol(t, meta.FeatureRelease7)} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, srv)
			states := func() string {
				return fmt.Sprintf("%s %s %s", c.do("LEASE stored").Elems[0].Str, c.do("LEASE a").Elems[0].Str, c.do("MLEASE 5000 b").Elems[0].Elems[0].Str)
			}
			c.expect("SET stored v", "OK", "CONFIG SET maxmemory-policy noeviction maxmemory 1", "OK", "SET k v", string(protocol.ErrOOM))
			if got := states(); got != "hit bypass bypass" {
				t.Errorf("a full node replied %q", got)
			}
			c.expect("DBSIZE", "(integer) 1", "CONFIG SET maxmemory 1gb", "OK")
			if got := states(); got != "hit load load" {
				t.Errorf("a node with free memory replied %q", got)
			}
		})
	}
}
