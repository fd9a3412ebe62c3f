package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestNewCommandsWaitForTheLastNode has nodes that do not know SET with IFEQ, DELEX and their like
// beside some that do. Upgraded nodes refuse them and name the others, until all are upgraded. An
// older one passes such a SET on: where an upgraded node leads the key it is acknowledged, and
// the older replicas must have it when they lead.
func TestNewCommandsWaitForTheLastNode(t *testing.T) {
	suite.Long(t)
	o := options(3)
	o.Binary = earlier(t, "0.1.0")
	r := testcluster.Run(t, o)
	l := startLoad(t, r, 4, false)
	upgrade := func(b *testcluster.Node) {
		b.Binary = peer.Binary(t)
		noError(t, b.Restart())
	}
	upgrade(r.Node(0))

	c := r.Node(0).Client(t)
	for _, line := range []string{"SET k v IFEQ w", "DELEX k IFEQ w", "DIGEST k", "MSETEX 1 k v", "INCREX k"} {
		if _, err := c.Do(strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), "upgrade ") {
			t.Errorf("%s: %v, want an error that says what to upgrade", line, err)
		}
	}
	told := false // once the upgraded node leads a key again, whose scripts it runs
	for i, end := 0, time.Now().Add(time.Minute); !told && time.Now().Before(end); i++ {
		_, err := c.Do("EVAL", "return redis.call('INCREX', KEYS[1])", "1", fmt.Sprint("scripted:", i))
		if err == nil {
			t.Fatal("INCREX was run in a script")
		}
		told = strings.Contains(err.Error(), "upgrade ")
	}
	if !told {
		t.Error("no script was told what to upgrade")
	}

	older, want, taken := r.Node(1).Client(t), map[string]string{}, 0
	for i := range 200 {
		key := fmt.Sprint("compared:", i)
		if _, err := older.Do("SET", key, "old"); err != nil {
			t.Fatal(err)
		}
		want[key] = "old"
		if _, err := older.Do("SET", key, "new", "IFEQ", "old"); err == nil {
			want[key] = "new"
			taken++
		}
	}
	t.Logf("%d of %d comparisons were passed on to an upgraded leader", taken, len(want))
	if taken == 0 {
		t.Error("no upgraded node led a key: what was tested?")
	}
	noError(t, r.Node(0).Stop(time.Minute)) // the older replicas lead
	for key, value := range want {
		if got, err := older.Do("GET", key); err != nil || got != value {
			t.Errorf("%s on a replica of the earlier release: %q, want %q; %v", key, got, value, err)
		}
	}
	noError(t, r.Node(0).Start())
	noError(t, r.Node(0).AwaitReady(2*time.Minute))
	upgrade(r.Node(1))
	upgrade(r.Node(2))

	c = r.Node(0).Client(t)
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		_, err := c.Do("SET", "last", "v", "IFNE", "w")
		if err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("all nodes are upgraded: %v", err)
		}
	}
	l.end()
	l.check(r.Node(0))
}
