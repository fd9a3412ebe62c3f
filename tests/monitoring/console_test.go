package monitoring

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// addJSONNames adds the names that a type and all within it have in JSON.
func addJSONNames(t reflect.Type, names map[string]bool) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		addJSONNames(t.Elem(), names)
	case reflect.Struct:
		for f := range t.NumField() {
			name, _, _ := strings.Cut(t.Field(f).Tag.Get("json"), ",")
			names[name] = true
			addJSONNames(t.Field(f).Type, names)
		}
	}
}

// TestTheConsoleReadsWhatThereIs: JavaScript takes a name that is not there for undefined.
func TestTheConsoleReadsWhatThereIs(t *testing.T) {
	names := map[string]bool{}
	for _, answer := range []any{activity.Now{}, activity.History{}, activity.Keys{}, activity.Explanation{}, advice.Report{}, cluster.Status{}, cluster.PartitionStatus{}} {
		addJSONNames(reflect.TypeOf(answer), names)
	}
	for name := range activity.NewSeries(1, 1).Columns().Figures {
		names[name] = true
	}
	scripts, _ := filepath.Glob("../../server/httpport/console/*.js")
	read := 0
	for _, file := range scripts {
		script := readFile(t, file)
		for _, m := range regexp.MustCompile(`(?:\.|[(\s]')([a-z0-9]+(?:_[a-z0-9]+)+)\b`).FindAllStringSubmatch(script, -1) {
			if read++; !names[m[1]] {
				t.Errorf("%s: no answer has %s", filepath.Base(file), m[1])
			}
		}
	}
	if read < 40 {
		t.Errorf("only %d names were found", read)
	}
}

// browse opens a page in Chromium, lets its scripts run for some seconds, and returns what it
// has become.
func browse(t *testing.T, url string) string {
	t.Helper()
	bin, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("Chromium is not installed: make peers")
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--user-data-dir=" + t.TempDir(), "--virtual-time-budget=5000", "--dump-dom", url,
	}
	if os.Geteuid() == 0 { // it refuses to start otherwise
		args = append(args, "--no-sandbox")
	}
	page, err := suite.EndWithParent(exec.CommandContext(t.Context(), bin, args...)).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

const readyAdvice = `{"state": "ready", "policy": "allkeys-lru", "hit_ratio": 0.52, "missing_nodes": ["n3"],
	"period_seconds": 600, "shrink": {"observed_seconds": 90000},
	"curves": [{"policy": "allkeys-lru", "points": [
		{"memory": 0.5, "maxmemory": 33554432, "hit_ratio": 0.3, "evicted_keys": 4321, "range": {"low": 0.25, "high": 0.4}},
		{"memory": 2, "maxmemory": 134217728, "hit_ratio": 0.7, "evicted_keys": 0, "warming": true}]}],
	"misses": {"never_stored": 0.1, "expired": 0.05, "evicted": 0.8, "invalidated": 0.05},
	"advice": [{"text": "Double it.", "command": "CONFIG SET maxmemory 128mb"}]}`

func expectAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("no %s in %s", part, text)
		}
	}
}

// TestTheConsoleInABrowser shows keys and names of clients as the text that they are.
func TestTheConsoleInABrowser(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c, addr := startWithHTTP(t, "--http-auth", "no")
	const hostile = "<img/src=x/onerror=document.title='broken'>"
	harness.Must(t, c, "CONFIG", "SET", "slowlog-log-slower-than", "0")
	harness.Must(t, c, "CLIENT", "SETNAME", hostile)
	for range 5 {
		harness.Must(t, c, "SET", hostile+":1", "v")
	}
	harness.Must(t, c, "SET", hostile+":2", "v")
	harness.Must(t, c, "ACL", "SETUSER", hostile)
	page := browse(t, "http://"+addr+"/console/?key="+url.QueryEscape(hostile+":1"))
	text := strings.ReplaceAll(strings.ReplaceAll(hostile, "<", "&lt;"), ">", "&gt;")
	for part, want := range map[string]string{
		"slow": "SET " + text, "clients": text, "prefixes": text, "largest": text, "explanation": text, "keys": text, "commands": "config set", "events": text,
	} {
		_, table, _ := strings.Cut(page, `<table id="`+part+`"`)
		table, _, _ = strings.Cut(table, "</table>")
		if !strings.Contains(table, want) {
			t.Errorf("%s has no %s: %s", part, want, table)
		}
	}
	if strings.Contains(page, "<img") || !strings.Contains(page, `class="state good" role="status">ok<`) || !strings.Contains(page, "<path d=") {
		t.Errorf("the page has become %s", page)
	}
	expectAll(t, page, `<div class="scale"><span>100 %</span><span>50 %</span><span>0</span>`, "too little data", `<div id="prediction" hidden`)
	// A real prediction needs a long run of traffic, so the second visit gets a fixed one.
	proxy := http.NewServeMux()
	proxy.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr}))
	proxy.HandleFunc("/api/v1/advice", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, readyAdvice) })
	front := httptest.NewServer(proxy)
	defer front.Close()
	harness.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	page = browse(t, front.URL+"/console/")
	expectAll(t, page, `<circle cx="75%" cy="0%"`, `<circle cx="25%" cy="100%"`, ">128 MiB<", "measured 52.0 %", "≥ 70.0", "80.0 %",
		"Observed 10 min", "25 h", "25–40", ">4321<",
		"Double it.", "<code>CONFIG SET maxmemory 128mb</code>", "No data from n3.")
	if strings.Contains(page, "onerror") || !strings.Contains(page, `<a href="/login">`) {
		t.Errorf("without the password the page shows %s", page)
	}
}
