package monitoring

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestPrefixMetricsRequireHotKeysPermission(t *testing.T) {
	t.Parallel()
	c, addr := startWithHTTP(t, "--http-auth", "no")
	harness.Must(t, c, "MSET", "private:1", "v", "\xff\n:1", "v", "\xfe\n:1", "v", `\xff\n:1`, "v")
	harness.Must(t, c, "ACL", "SETUSER", "keys", "on", ">pw", "+hotkeys")
	harness.Must(t, c, "ACL", "SETUSER", "info", "on", ">pw", "+info")
	harness.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		_, text := harness.HTTPGet(t, "http://keys:pw@"+addr+"/metrics")
		if metricsOf(text)[`cached_prefix_keys{db="db0",prefix="private:"}`] == 1 {
			break
		} else if time.Now().After(end) {
			t.Fatal(text)
		}
	}
	for _, user := range []string{"", "info:pw@"} {
		for _, path := range []string{"/metrics", "/api/v1/keys", "/api/v1/keys/local"} {
			if code, text := harness.HTTPGet(t, "http://"+user+addr+path); code != http.StatusOK || strings.Contains(text, "private:") {
				t.Errorf("%s as %q: %d %s", path, user, code, text)
			}
		}
	}
}

func TestHotKeysCountLeasesAsReads(t *testing.T) {
	t.Parallel()
	c, addr := startWithHTTP(t)
	harness.Must(t, c, "LEASEFILL", "written", "*", "VALUE", "v")
	harness.Must(t, c, "LEASE", "one")
	harness.Must(t, c, "MLEASE", "5000", "many")
	var r activity.Keys
	_, body := harness.HTTPGet(t, "http://"+addr+"/api/v1/keys")
	if err := json.Unmarshal([]byte(body), &r); err != nil {
		t.Fatal(err)
	}
	writes := map[string]float64{}
	for _, k := range r.HotKeys {
		writes[k.Key] = k.Writes
	}
	if want := map[string]float64{"written": 1, "one": 0, "many": 0}; !maps.Equal(writes, want) {
		t.Errorf("shares of writes: %v, want %v", writes, want)
	}
}

func TestKeyStatisticsCoverTheCluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3})
	w := harness.DialWire(t, c.Node(1).Addr())
	harness.Expect(t, w, "PREFIX SET ruled: QUOTA 1000003", "OK")
	w.Each(t, 200, "SET page:%d v")
	w.Each(t, 50, "SET ruled:%d v EX 1000")
	w.Each(t, 20, "RPUSH queue:%d a b")
	w.Each(t, 5, "LPOP queue:%d")
	w.DoArgs(t, "HSET", "big", "f", strings.Repeat("x", 100_000))
	for range 20 { // enough for the followers to obtain read leases
		w.Each(t, 50, "GET page:%d")
	}
	w.Each(t, 150, "GET page:%d")
	w.Each(t, 200, "SET page:%d overwritten")
	await := func(path string, ok func(*testcluster.Node, *activity.Keys) bool) {
		t.Helper()
		if err := c.Await(path, time.Minute, func(n *testcluster.Node) error {
			var r activity.Keys
			if _, body := n.Get(path); json.Unmarshal([]byte(body), &r) != nil || !ok(n, &r) {
				return fmt.Errorf("got %s", body)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	await("/api/v1/keys", func(_ *testcluster.Node, r *activity.Keys) bool {
		got := map[string][4]int64{}
		for _, p := range r.Prefixes {
			got[p.Prefix] = [4]int64{p.Keys, p.NoTTL, p.NeverRead, p.Quota}
		}
		want := map[string][4]int64{"page:": {200, 200, 50}, "ruled:": {50, 0, 50, 1000003}, "queue:": {20, 20, 15}, "": {1, 1, 1}}
		return maps.Equal(got, want) && len(r.Warnings) == 0 && r.Largest[0].Key == "big" && r.Largest[1].Key != "big" && len(r.HotKeys) > 0
	})
	await("/api/v1/keys/local", func(n *testcluster.Node, r *activity.Keys) bool {
		isPage := func(k activity.HotKey) bool { return strings.HasPrefix(k.Key, "page:") }
		return slices.ContainsFunc(r.HotKeys, isPage) == (n == c.Node(1))
	})
	c.Node(2).Kill()
	await("/api/v1/keys", func(_ *testcluster.Node, r *activity.Keys) bool {
		return strings.Contains(strings.Join(r.Warnings, " "), c.Node(2).ID+" did not reply")
	})
}
