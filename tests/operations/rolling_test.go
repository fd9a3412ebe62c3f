package operations

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestARollingRestartUnderLoad restarts all nodes of three, with three copies in
// memory, one after another: SIGTERM, wait for the end, start, wait for /readyz.
// Clients see connections end, and nothing else; those that repeat by themselves what may
// be repeated do not even see that.
func TestARollingRestartUnderLoad(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3))
	l := startLoad(t, r, 6, false)
	judges := []func(){use(t, sdk(t, r)), use(t, clusterClient(t, r))}
	time.Sleep(500 * time.Millisecond)
	for i, b := range r.Nodes() {
		began, before := time.Now(), l.acked.Load()
		noError(t, b.Stop(30*time.Second))
		gone := time.Since(began)
		noError(t, b.Start())
		noError(t, b.AwaitReady(2*time.Minute))
		t.Logf("%s: gone after %s, ready again after %s, %d writes meanwhile", b.ID, gone.Round(time.Millisecond),
			time.Since(began).Round(time.Millisecond), l.acked.Load()-before)
		if l.acked.Load() == before {
			t.Errorf("nothing was written while node %d was away", i)
		}
	}
	time.Sleep(300 * time.Millisecond)
	l.end()
	for _, judge := range judges {
		judge()
	}
	l.check(r.Node(0))
	if l.reconnects.Load() == 0 {
		t.Error("no connection ended: what was tested?")
	}
	checkLogs(t, r)
}

// checkLogs: starts and restarts that went well warn of nothing.
func checkLogs(t *testing.T, r *testcluster.Cluster) {
	t.Helper()
	for _, b := range r.Nodes() {
		for line := range strings.Lines(b.Log()) {
			if strings.Contains(line, `"level":"WARN"`) || strings.Contains(line, `"level":"ERROR"`) {
				t.Errorf("%s logged %s", b.ID, line)
			}
		}
	}
}

// TestLeavingWaitsForALiveMajority stops a node while another is down: the last one
// alone would have no majority. It is not ready at once, goes on serving, and goes
// when the other is back.
func TestLeavingWaitsForALiveMajority(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3))
	first, second := r.Node(0), r.Node(1)
	c := first.Client(t)
	if _, err := c.Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	second.Kill()
	stopped := make(chan struct{})
	go func() {
		if err := first.Stop(30 * time.Second); err != nil {
			t.Error(err)
		}
		close(stopped)
	}()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if code, _ := first.Get("/readyz"); code == http.StatusServiceUnavailable {
			break
		}
		if time.Now().After(end) {
			t.Fatal("a node that was told to stop is ready")
		}
	}
	for end := time.Now().Add(1500 * time.Millisecond); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if got, err := c.Do("GET", "k"); err != nil || got != "v" {
			t.Fatalf("while it waits: %v, %v", got, err)
		}
	}
	noError(t, second.Start("--join", r.Node(2).BusAddr())) // the first may be gone
	select {
	case <-stopped:
	case <-time.After(time.Minute):
		t.Fatal("it does not go when the other is back")
	}
	if got, err := r.Node(2).Client(t).Do("GET", "k"); err != nil || got != "v" {
		t.Errorf("afterwards: %v, %v", got, err)
	}
}
