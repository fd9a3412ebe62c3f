package monitoring

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/chromium"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// consoleShowsIncidents runs its subtests in order on one cluster with the recommended setup.
func consoleShowsIncidents(t *testing.T, b *chromium.Page) {
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, DefaultPartitions: true, Args: []string{"--maxmemory", "64mb", "--evict-db", "1", "--appendonly", "no"}})
	first := c.Node(0)
	if out, err := exec.Command(first.Binary, "app", "add", "shop", "--quota", "2mb", "--addr", first.Addr()).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	console := func(n *testcluster.Node, tab string) string { return "http://" + n.HTTPAddr() + "/console/#/" + tab }
	w := harness.DialWire(t, first.Addr())
	harness.Expect(t, w, "SELECT 3", "OK")
	storeValues(t, w, "page:", 0, 100)

	t.Run("HotKeyRate", func(t *testing.T) {
		p := openConsole(t, b, console(first, "keys"))
		began, sent, shown := time.Now(), 0, 0
		for ; shown < 240 && time.Since(began) < 10*time.Second+refreshes; time.Sleep(100 * time.Millisecond) {
			for ; sent < int(300*time.Since(began).Seconds()); sent++ {
				w.Do(t, "STRLEN page:1")
			}
			if m := regexp.MustCompile(`page:1\s+3\s+(\d+)`).FindStringSubmatch(p.text("#keys")); m != nil {
				shown, _ = strconv.Atoi(m[1])
			}
		}
		if shown < 240 || shown > 400 {
			t.Errorf("300 reads per second are shown as %d", shown)
		}
	})

	t.Run("FirstScreen", func(t *testing.T) {
		p := openConsole(t, b, console(first, ""))
		p.await("#problems", "No problems", "tolerates 1 node failure")
		p.await("#cache", `100 %\s+hit ratio`)
		p.await("#applications", `shop\s+2, 3\s+0 B of 2 MiB\s+3\.\d MiB`)
		p.fits("overview", "#nodes", "leader", "replica", first.Addr(), c.Node(2).Addr())
		if p.Eval("document.body.offsetHeight <= innerHeight") != true {
			t.Error("the overview does not fit on the first screen")
		}
	})

	t.Run("FrozenLeaderAndRestart", func(t *testing.T) {
		leader, err := c.Leader("k")
		check(t, err)
		other := c.Node((leader.Index + 1) % 3)
		p := openConsole(t, b, console(other, "overview"))
		p.await("#nodes", leader.ID)
		check(t, leader.Pause())
		_, err = other.Do("SET", "k", "v") // waits for the failover
		check(t, err)
		p.fits("frozen", "#nodes", leader.ID+`\s+unreachable`)
		p.await("#problems", leader.ID, "Fix: ")
		resumed := time.Now().UTC().Truncate(time.Second).Add(time.Second)
		time.Sleep(time.Until(resumed))
		check(t, leader.Resume())
		p.await("#problems", "No problems")
		p.tab("events")
		time.Sleep(refreshes)
		for _, m := range regexp.MustCompile(`(?m)^(\S+) UTC\s+no leader.*`).FindAllStringSubmatch(p.text("#events"), -1) {
			if m[1] >= resumed.Format(time.TimeOnly) {
				t.Errorf("resuming the leader has opened the incident %q", m[0])
			}
		}

		check(t, leader.Restart())
		p.await("#events", leader.ID+` started[^]*`+leader.ID+` started`)
		p.lacks("this node started")
		check(t, c.AwaitHealthy(time.Minute))
	})

	t.Run("ProtectedDataFillsTheMemory", func(t *testing.T) {
		w := harness.DialWire(t, first.Addr())
		harness.Expect(t, w, "SELECT 2", "OK")
		storeValues(t, w, "job:", 0, 56)
		harness.Expect(t, w, "SELECT 0", "OK")
		for i := 0; !strings.Contains(w.DoArgs(t, "SET", fmt.Sprint("session:", i), applicationValue[:32<<10]), "OOM"); i++ {
			if i > 3000 {
				t.Fatal("no write was refused")
			}
		}
		p := openConsole(t, b, console(first, "overview"))
		p.fits("full", "#problems", `cannot be evicted take \d+ % of the memory for data on n\d`, "Fix: raise maxmemory", "refused with OOM", `shop uses 8\d % of its quota`)
		p.await("#room", `protected ([7-9]\d|100) %`, "cached", "free")
		p.await("#state", "problems")
		p.lacks("noeviction")
		p.tab("sizing")
		p.await("#memory", "keys and values")
		if text := p.text("#memory") + p.text("header"); strings.Contains(text, "noeviction") {
			t.Errorf("the cache evicts, but the page shows:\n%s", text)
		}
	})
}
