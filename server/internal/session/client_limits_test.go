package session_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

// longName returns a distinct name of 32 KiB.
func longName(i int) string { return fmt.Sprintf("%032768d", i) }

func TestTrackingTableFollowsMaxmemory(t *testing.T) {
	srv := start(t, "--maxmemory", "64mb")
	c := dial(t, srv)
	c.Expect("CLIENT TRACKING ON", "OK")
	for i := range 100 {
		c.Do("GET " + longName(i))
	}
	if keys, _, _ := srv.Tracking.Figures(); keys != 63 {
		t.Errorf("%d keys are tracked in 2 MiB, want 63", keys)
	}
	c.Expect("CONFIG SET maxmemory 32mb", "OK")
	if keys, _, _ := srv.Tracking.Figures(); keys != 31 {
		t.Errorf("%d keys are tracked in 1 MiB, want 31", keys)
	}
}

func TestSubscriptionsOfOneClientAreLimited(t *testing.T) {
	srv := start(t, "--maxmemory", "64mb")
	c := dial(t, srv)
	refused := 0
	for i := range 300 {
		if strings.HasPrefix(string(c.Do("SUBSCRIBE "+longName(i)).Str), "OOM the subscriptions") {
			refused++
		}
	}
	if refused != 47 {
		t.Errorf("%d of 300 subscriptions were refused, want the 47 beyond 8 MiB", refused)
	}
	if reply := c.Do("SUBSCRIBE " + longName(0)); reply.Kind != protocol.ArrayKind {
		t.Errorf("repeating a subscription failed: %s", reply.Str)
	}
	if reply := dial(t, srv).Do("SUBSCRIBE other"); reply.Kind != protocol.ArrayKind {
		t.Errorf("another client cannot subscribe: %s", reply.Str)
	}
}

func TestWatchBeyondTheLimitAbortsTheTransaction(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb"))
	var reply string
	for i := range 130 {
		reply = c.Text("WATCH " + longName(i))
	}
	if !strings.Contains(reply, "OOM the watched keys") {
		t.Errorf("WATCH beyond 8 MiB replied %q", reply)
	}
	c.Expect("MULTI", "OK", "SET k v", "QUEUED", "EXEC", string(protocol.ErrExecAbort), "WATCH k", "OK")
}

func TestKeysOfABlockingCommandAreLimited(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb"))
	c.Expect("RPUSH q a b", "(integer) 2")
	if reply := c.Text("BLPOP" + strings.Repeat(" q", 25_000) + " 0"); !strings.Contains(reply, "OOM the blocking keys") {
		t.Errorf("BLPOP of 25,000 keys replied %q", reply)
	}
	c.Do("BLPOP" + strings.Repeat(" q", 2000) + " 0")
	c.Expect("LLEN q", "(integer) 1")
}

func TestScriptsOfEvalFollowMaxmemory(t *testing.T) {
	srv := start(t, "--maxmemory", "32mb")
	c := dial(t, srv)
	for i := range 40 {
		c.Do(`EVAL "return 1 --` + longName(i) + `" 0`)
	}
	if scripts, _, _ := srv.Scripts.Count(); scripts != 31 {
		t.Errorf("%d scripts are cached in 1 MiB, want 31", scripts)
	}
}

func TestAFullNodeGrantsNoNewLeases(t *testing.T) {
	suite.Long(t)
	for name, srv := range map[string]*Server{"standalone": start(t), "cluster": startWithProtocol(t, 0)} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, srv)
			states := func() string {
				return fmt.Sprintf("%s %s %s", c.Do("LEASE stored").Elems[0].Str, c.Do("LEASE a").Elems[0].Str, c.Do("MLEASE 5000 b").Elems[0].Elems[0].Str)
			}
			c.Expect("SET stored v", "OK", "CONFIG SET maxmemory-policy noeviction maxmemory 1", "OK", "SET k v", string(protocol.ErrOOM))
			if got := states(); got != "hit bypass bypass" {
				t.Errorf("a full node replied %q", got)
			}
			c.Expect("DBSIZE", "(integer) 1", "CONFIG SET maxmemory 1gb", "OK")
			if got := states(); got != "hit load load" {
				t.Errorf("a node with free memory replied %q", got)
			}
		})
	}
}
