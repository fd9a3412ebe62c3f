package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestToolsAndConsoleReportTagSets(t *testing.T) {
	suite.Long(t)
	t.Run("standalone", func(t *testing.T) {
		c, httpAddr := startWithHTTP(t, "--http-auth", "no", "--evict", "all")
		port := harness.Must(t, c, "CONFIG", "GET", "port").([]any)[1]
		checkTagSetReports(t, fmt.Sprint("127.0.0.1:", port), httpAddr)
	})
	t.Run("cluster", func(t *testing.T) {
		c := testcluster.Run(t, testcluster.Options{Nodes: 3, DefaultPartitions: true, Args: []string{"--maxmemory", "64mb", "--evict-db", "1"}})
		checkTagSetReports(t, c.Node(0).Addr(), c.Node(0).HTTPAddr())
	})
}

func checkTagSetReports(t *testing.T, addr, httpAddr string) {
	w := harness.DialWire(t, addr)
	harness.Expect(t, w, "SELECT 1", "OK")
	addTags := func(from, to int) {
		for i := from; i < to; i++ {
			w.Pipeline(t, [][]string{{"SADD", fmt.Sprint("tag:", i), applicationValue[:32<<10]}})
		}
	}
	tool := func(args ...string) string {
		out, _ := exec.Command(peer.Binary(t), append(args, "--addr", addr)...).CombinedOutput() // doctor exits with its findings
		return string(out)
	}
	view := func(path string) string {
		r, err := http.Get("http://" + httpAddr + "/api/v1/" + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		body, _ := io.ReadAll(r.Body) // a partial body lacks the finding
		return strings.ReplaceAll(string(body), `\"`, `"`)
	}
	doctor, console := func() string { return tool("doctor") }, func() string { return view("overview") }
	expectNoFinding := func(cache string) {
		t.Helper()
		if out := doctor() + console(); strings.Contains(out, "tag sets and counters") {
			t.Fatalf("a cache that is %s has the finding:\n%s", cache, out)
		}
	}

	storeValues(t, w, "page:", 0, 2)
	addTags(0, 10)
	expectNoFinding("nearly empty")

	storeValues(t, w, "page:", 0, 2500)
	expectNoFinding("full of values")

	// The sets are newer than the values, so they displace them.
	keys := int(w.Pipeline(t, [][]string{{"DBSIZE"}})[0].Int)
	addTags(0, keys*3/4)
	for name, report := range map[string]func() string{"doctor": doctor, "the console": console} {
		for end := time.Now().Add(30 * time.Second); ; time.Sleep(200 * time.Millisecond) { // a scan is reused for a while
			out := report()
			if strings.Contains(out, `little room for values. The largest part is the prefix "tag:" in database 1`) {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("%s does not name the tag sets:\n%s", name, out)
			}
		}
	}

	// The policy has colder values to evict, so only the eviction of sets can take a popular value. The pause keeps
	// a turnover longer than the margin of that rule.
	harness.Expect(t, w, "FLUSHDB", "OK")
	harness.Expect(t, w, "SET popular v", "OK")
	for n := 0; string(w.Pipeline(t, [][]string{{"GET", "popular"}})[0].Str) == "v"; n += 10 {
		if n > 5*keys {
			t.Fatal("the popular value outlives many tag sets")
		}
		addTags(n, n+10)
		storeValues(t, w, "page:", n, n+10)
		time.Sleep(50 * time.Millisecond)
	}
	const cause = "evicted together with a tag set or counter"
	expectAll(t, tool("explain", "popular", "--db", "1"), cause)
	expectAll(t, view("explain?db=1&key=popular"), cause)
}
