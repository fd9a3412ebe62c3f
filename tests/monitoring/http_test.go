package monitoring

import (
	"bufio"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// startWithHTTP starts a node with its http door open and returns the door's
// address.
func startWithHTTP(t *testing.T, settings ...string) (*peer.Client, string) {
	t.Helper()
	addr := port.Addr(t)
	s := peer.Cached(peer.Binary(t), append([]string{"--maxmemory", "64mb"}, settings...)...)
	i := slices.Index(s.Args, "--http-port")
	if i < 0 {
		t.Skip("the program under test has no http door")
	}
	_, s.Args[i+1], _ = strings.Cut(addr, ":")
	c := harness.Dial(t, peer.Run(t, s))
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) { // it opens behind the door of clients
		if nc, err := net.Dial("tcp", addr); err == nil {
			nc.Close()
			return c, addr
		} else if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// metricsOf reads samples by their name with labels.
func metricsOf(text string) map[string]float64 {
	all := map[string]float64{}
	for s := bufio.NewScanner(strings.NewReader(text)); s.Scan(); {
		if name, value, ok := strings.Cut(s.Text(), " "); ok && !strings.HasPrefix(name, "#") {
			if v, err := strconv.ParseFloat(value, 64); err == nil {
				all[name] = v
			}
		}
	}
	return all
}

func TestMetricsOfARunningNodeAgreeWithWhatWasDone(t *testing.T) {
	t.Parallel()
	c, addr := startWithHTTP(t)
	harness.Must(t, c, "CONFIG", "SET", "slowlog-log-slower-than", "-1") // a busy machine is slow
	for range 3 {
		harness.Must(t, c, "SET", "k", "v", "EX", "100")
	}
	harness.Must(t, c, "GET", "k")
	harness.Must(t, c, "GET", "nosuch")
	harness.Must(t, c, "PREFIX", "SET", "page:", "QUOTA", "64", "POLICY", "allkeys-lru") // has room for one
	harness.Must(t, c, "SET", "page:1", "v")
	harness.Must(t, c, "SET", "page:2", "v")
	harness.Must(t, c, "GET", "page:1")
	harness.Must(t, c, "GET", "page:2")
	c.Do("INCR", "k", "x") //nolint:errcheck // the error is the point
	code, text := harness.HTTPGet(t, "http://"+addr+"/metrics")
	if code != http.StatusOK {
		t.Fatalf("%d: %s", code, text)
	}
	got := metricsOf(text)
	for name, want := range map[string]float64{
		`redis_up`:                                                  1,
		`redis_connected_clients`:                                   1,
		`redis_memory_max_bytes`:                                    64 << 20,
		`redis_keyspace_hits_total`:                                 2,
		`redis_keyspace_misses_total`:                               2,
		`redis_commands_total{cmd="set"}`:                           5,
		`redis_commands_total{cmd="get"}`:                           4,
		`redis_db_keys{db="db0"}`:                                   2,
		`redis_db_keys_expiring{db="db0"}`:                          1,
		`redis_errors_total{err="ERR"}`:                             1,
		`redis_slowlog_length`:                                      0,
		`redis_rejected_connections_total`:                          0,
		`redis_latency_percentiles_usec_count{cmd="set"}`:           5,
		`redis_commands_rejected_calls_total{cmd="incr"}`:           1,
		`redis_commands_latencies_usec_bucket{cmd="get",le="+Inf"}`: 4,
		`cached_prefix_used_bytes{prefix="page:"}`:                  39,
		`cached_prefix_quota_bytes{prefix="page:"}`:                 64,
		`cached_prefix_hits_total{prefix="page:"}`:                  1,
		`cached_prefix_misses_total{prefix="page:"}`:                1,
		`cached_prefix_evicted_total{prefix="page:"}`:               1,
		`cached_prefix_refused_total{prefix="page:"}`:               0,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s = %v (there: %v), want %v", name, v, ok, want)
		}
	}
	if got["process_resident_memory_bytes"] < 1<<20 || got["go_goroutines"] < 1 || got["redis_memory_used_rss_bytes"] < 1<<20 {
		t.Error("figures of the process are missing")
	}
}

func TestANodeTellsThatItLivesAndIsReady(t *testing.T) {
	t.Parallel()
	_, addr := startWithHTTP(t)
	for _, path := range []string{"/livez", "/readyz", "/", "/debug/pprof/heap"} {
		if code, body := harness.HTTPGet(t, "http://"+addr+path); code != http.StatusOK {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
}

func TestTheMetricsUserSeesRulesButNoKeyNames(t *testing.T) {
	t.Parallel()
	c, addr := startWithHTTP(t, "--http-auth", "yes", "--slowlog-log-slower-than", "0")
	harness.Must(t, c, "ACL", "SETUSER", "metrics", "on", ">pw", "+ping", "+info", "+node|status")
	harness.Must(t, c, "ACL", "SETUSER", "operator", "on", ">pw", "~*", "+@all")
	harness.Must(t, c, "PREFIX", "SET", "page:", "QUOTA", "1mb")
	for _, key := range []string{"page:hidden", "hidden:1", "hidden:2"} {
		harness.Must(t, c, "SET", key, "v")
		harness.Must(t, c, "GET", key)
	}
	read := func(user, path string) string {
		_, body := harness.HTTPGet(t, "http://"+user+":pw@"+addr+path)
		return body
	}
	for _, path := range []string{"/api/v1/keys", "/api/v1/keys/local", "/api/v1/activity", "/metrics", "/api/v1/info", "/api/v1/advice", "/api/v1/history"} {
		// The operator asks first, so that a shared result would be there to leak.
		if body := read("operator", path); strings.Contains(path, "keys") && !strings.Contains(body, "hidden:1") {
			t.Errorf("%s shows the operator no keys: %s", path, body)
		}
		if body := read("metrics", path); strings.Contains(body, "hidden:") || strings.Contains(body, ":hidden") {
			t.Errorf("%s shows key names to the metrics user: %s", path, body)
		}
	}
	if !strings.Contains(read("metrics", "/metrics"), `cached_prefix_quota_bytes{prefix="page:"}`) {
		t.Error("the metrics user does not see the quota of a rule")
	}
}

func TestWithALoginStrangersSeeOnlyThatTheNodeLivesAndIsReady(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pool, _ := peer.Authority(t, dir)
	c, addr := startWithHTTP(t, "--http-auth", "yes", "--http-tls", "yes", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem")
	harness.Must(t, c, "ACL", "SETUSER", "metrics", "on", ">pw", "+info")
	harness.Must(t, c, "ACL", "SETUSER", "app", "on", ">pw", "~*", "+get")
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "localhost"}}}
	defer client.CloseIdleConnections()
	for _, x := range []struct {
		path, user, password string
		want                 int
	}{
		{"/console/", "", "", 200}, {"/api/v1/overview", "", "", 401},
		{"/livez", "", "", 200}, {"/readyz", "", "", 200}, {"/livez/../metrics", "", "", 401}, {"//livez", "", "", 401},
		{"/metrics", "", "", 401}, {"/", "", "", 401}, {"/api/v1/info", "", "", 401}, {"/console/../metrics", "", "", 401}, {"/debug/pprof/heap", "", "", 401},
		{"/metrics", "metrics", "pw", 200}, {"/console/", "metrics", "pw", 200}, {"/debug/pprof/heap", "metrics", "pw", 200},
		{"/metrics", "metrics", "wrong", 401}, {"/metrics", "nobody", "pw", 401}, {"/metrics", "app", "pw", 401},
		{"/metrics", "default", "any", 401}, // who needs no password has proven nothing
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+addr+x.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if x.user != "" {
			r.SetBasicAuth(x.user, x.password)
		}
		answer, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != x.want {
			t.Errorf("%s as %q: %d, want %d", x.path, x.user, answer.StatusCode, x.want)
		}
	}
	if r, err := http.Get("http://" + addr + "/livez"); err == nil {
		r.Body.Close()
		if r.StatusCode == http.StatusOK {
			t.Error("it answers in the clear, too")
		}
	}
}

func TestPasswordClosesHTTPExceptForHealthChecks(t *testing.T) {
	t.Parallel()
	c, addr := startWithHTTP(t)
	want := func(url string, status int) {
		t.Helper()
		if code, text := harness.HTTPGet(t, "http://"+url); code != status {
			t.Errorf("%s: got %d %.80s, want %d", url, code, text, status)
		}
	}
	want(addr+"/metrics", http.StatusOK)

	harness.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	for _, path := range []string{"/metrics", "/api/v1/info", "/api/v1/overview", "/debug/pprof/"} {
		want(addr+path, http.StatusUnauthorized)
		want("default:secret@"+addr+path, http.StatusOK)
	}
	want(addr+"/livez", http.StatusOK)
	want(addr+"/readyz", http.StatusOK)
}
