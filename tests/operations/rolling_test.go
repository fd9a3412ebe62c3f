package operations

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/suite"
)

// TestARollingRestartUnderLoad restarts all nodes of three, with three copies in
// memory, one after another: SIGTERM, wait for the end, start, wait for /readyz.
// Clients see connections end, and nothing else; those that repeat by themselves what may
// be repeated do not even see that.
func TestARollingRestartUnderLoad(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3)
	l := r.startLoad(6, false)
	judges := []func(){r.use(r.sdk()), r.use(r.clusterClient())}
	time.Sleep(500 * time.Millisecond)
	for i, b := range r.boxes {
		began, before := time.Now(), l.acked.Load()
		b.stop(30 * time.Second)
		gone := time.Since(began)
		b.start()
		b.awaitReady(2 * time.Minute)
		t.Logf("%s: gone after %s, ready again after %s, %d writes meanwhile", b.name, gone.Round(time.Millisecond),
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
	l.check(r.boxes[0])
	if l.reconnects.Load() == 0 {
		t.Error("no connection ended: what was tested?")
	}
	r.checkLogs()
}

// checkLogs: starts and restarts that went well warn of nothing.
func (r *rack) checkLogs() {
	r.t.Helper()
	for _, b := range r.boxes {
		for line := range strings.Lines(b.log.String()) {
			if strings.Contains(line, `"level":"WARN"`) || strings.Contains(line, `"level":"ERROR"`) {
				r.t.Errorf("%s logged %s", b.name, line)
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
	r := newRack(t, 3)
	first, second := r.boxes[0], r.boxes[1]
	c := first.client()
	if _, err := c.Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	second.kill()
	stopped := make(chan struct{})
	go func() {
		first.stop(30 * time.Second)
		close(stopped)
	}()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if code, _ := first.get("/readyz"); code == http.StatusServiceUnavailable {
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
	second.start("--join", "127.0.0.1:"+third(r)) // the first may be gone
	select {
	case <-stopped:
	case <-time.After(time.Minute):
		t.Fatal("it does not go when the other is back")
	}
	if got, err := r.boxes[2].client().Do("GET", "k"); err != nil || got != "v" {
		t.Errorf("afterwards: %v, %v", got, err)
		for _, b := range r.boxes {
			t.Logf("%s said:\n%s", b.name, tail(b.log.String(), 12000))
		}
	}
}
