package main

import (
	"bufio"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/front"
	"github.com/cachedserver/cached/cmd/apptier/internal/web"
)

// operations is an open operations page.
type operations struct {
	t      *testing.T
	site   string
	events *bufio.Reader
	panels map[string]string // as they were sent last
	told   strings.Builder   // all that the timeline has shown
}

// openOperations opens the page's stream, until the test ends.
func openOperations(t *testing.T, site string) *operations {
	t.Helper()
	resp, err := http.Get(site + "/ops/stream")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return &operations{t: t, site: site, events: bufio.NewReader(resp.Body), panels: map[string]string{}}
}

// await reads events until a panel, or all that the timeline has told, matches each of the
// patterns: "name: pattern".
func (o *operations) await(patterns ...string) {
	o.t.Helper()
	for end := time.Now().Add(time.Minute); ; {
		missing := ""
		for _, p := range patterns {
			name, pattern, _ := strings.Cut(p, ": ")
			text := o.panels[name]
			if name == "told" {
				text = o.told.String()
			}
			if !regexp.MustCompile(pattern).MatchString(text) {
				missing = p + " in " + text
			}
		}
		if missing == "" {
			return
		}
		if time.Now().After(end) {
			o.t.Fatalf("the page never shows %s", missing)
		}
		o.read()
	}
}

func (o *operations) read() {
	o.t.Helper()
	line, err := o.events.ReadString('\n')
	if err != nil {
		o.t.Fatal(err)
	}
	data, ok := strings.CutPrefix(line, "data: ")
	if !ok {
		return
	}
	if err := json.Unmarshal([]byte(data), &o.panels); err != nil {
		o.t.Fatalf("%v: %.300s", err, data)
	}
	o.told.WriteString(o.panels["timeline"])
}

// press presses a button, as a browser that sends these headers.
func (o *operations) press(action, target string, header ...string) (status int) {
	o.t.Helper()
	r, err := http.NewRequest(http.MethodPost, o.site+"/ops/do", strings.NewReader(url.Values{"action": {action}, "target": {target}}.Encode()))
	if err != nil {
		o.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i+1 < len(header); i += 2 {
		if r.Header.Set(header[i], header[i+1]); header[i] == "Host" {
			r.Host = header[i+1]
		}
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		o.t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode
}

func (o *operations) mustPress(action, target string) {
	o.t.Helper()
	if status := o.press(action, target); status != http.StatusNoContent {
		o.t.Fatalf("%s %s: status %d", action, target, status)
	}
}

// operate presses the buttons of a Darkroom that runs, and watches what becomes of it.
// one is the address of its first web server.
func operate(t *testing.T, site, one string) {
	o := openOperations(t, site)
	for _, header := range [][]string{{"Host", "darkroom.example"}, {"Sec-Fetch-Site", "cross-site"}, {"Origin", "http://darkroom.example"}} {
		if status := o.press("kill", "web-1", header...); status != http.StatusForbidden {
			t.Errorf("a button pressed with %q: status %d", header, status)
		}
	}
	for _, b := range [][2]string{{"kill", "front"}, {"kill-region", "1"}, {"start-region", "2"}, {"next", "9"}} {
		if status := o.press(b[0], b[1]); status != http.StatusBadRequest {
			t.Errorf("%s %s: status %d", b[0], b[1], status)
		}
	}

	o.mustPress("visitors", "20")
	o.mustPress("exercise", "on")
	o.mustPress("kill", "cache-1")
	o.mustPress("kill", "web-2")
	o.await(`tiles: Hit ratio</span><b>\d+\.\d %`, `tiles: Pages</span><b>[1-9]`, `topology: leads [1-9]\d* of \d+ partitions`,
		`told: cache-1 killed`, `told: cache-1 is unreachable; it led`, `topology: "cache-1" class="on">Start`,
		`told: web-2 is unreachable`, `topology: "web-2" class="on">Start`)
	if status, _ := fetch(t, site+"/photo/7"); status != http.StatusOK {
		t.Errorf("a page with one web server and two nodes: status %d", status)
	}
	for end := time.Now().Add(time.Minute); o.press("policy", "allkeys-lfu") != http.StatusNoContent; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) { // the two agree on a leader first
			t.Fatal("with a node down the policy cannot be switched")
		}
	}
	o.mustPress("restart", "cache-1")
	o.mustPress("restart", "web-2")
	o.await(`told: cache-1 is back`, `told: web-2 is back`, `topology: <b>web-2</b>.*\n<p class="state">serving`,
		`told: eviction policy: allkeys-lfu`, `controls: "allkeys-lfu" class="on"`, `eviction: >lfu</text>`, `eviction: class="line policy"`)

	o.mustPress("visitors", "0")
	before := requests(t, one)
	o.mustPress("restart", "web-1") // which runs
	for end := time.Now().Add(time.Minute); requests(t, one) >= before; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("web-1 was not restarted")
		}
	}
}

// requests is how many a web server has had since it was started; while it is away, as many
// as there can be.
func requests(t *testing.T, addr string) int64 {
	resp, err := http.Get(addr + "/internal/figures")
	if err != nil {
		return 1 << 62
	}
	defer resp.Body.Close()
	var f web.Figures
	if err := json.NewDecoder(resp.Body).Decode(&f); err != nil {
		return 1 << 62
	}
	return f.Requests
}

func TestTheFrontLetsNobodyFromOutsideOperate(t *testing.T) {
	f := front.New(front.Options{Ops: "127.0.0.1:1", Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	for path, want := range map[string]int{"/ops": http.StatusForbidden, "/ops/do": http.StatusForbidden, "/internal/front": http.StatusNotFound} {
		r, w := httptest.NewRequest(http.MethodPost, path, nil), httptest.NewRecorder()
		r.RemoteAddr = "192.0.2.7:1234"
		if f.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s: status %d, want %d", path, w.Code, want)
		}
	}
}

func TestTheFrontTellsWhichPagesFailed(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Served-By", "web-9")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer web.Close()
	f := front.New(front.Options{Servers: []string{strings.TrimPrefix(web.URL, "http://")}, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	ask := func(path string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1234"
		f.ServeHTTP(w, r)
		return w
	}
	ask("/photo/<b>7")
	var figures front.Figures
	if err := json.Unmarshal(ask("/internal/front").Body.Bytes(), &figures); err != nil {
		t.Fatal(err)
	}
	if len(figures.Faults) != 1 || figures.Faults[0].String() != `request for "/photo/<b>7" failed: web-9 returned 503 Service Unavailable` {
		t.Errorf("%+v", figures.Faults)
	}
}
