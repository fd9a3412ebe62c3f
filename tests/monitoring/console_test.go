package monitoring

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/chromium"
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
	sources, _ := filepath.Glob("../../cmd/internal/overview/*.go") // tests cannot import that package
	for _, file := range sources {
		for _, m := range regexp.MustCompile(`json:"(\w+)`).FindAllStringSubmatch(readFile(t, file), -1) {
			names[m[1]] = true
		}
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

// refreshes is long enough for the page to refresh at least once.
const refreshes = 2500 * time.Millisecond

func (p page) tab(name string) {
	p.t.Helper()
	p.click(`nav a[href="#/` + name + `"]`)
	p.await("#tab-"+name, ".")
}

func (p page) signIn(user, password string) {
	p.t.Helper()
	p.await("#signin", "Password")
	p.Fill("#signinUser", user)
	p.Fill("#signinPassword", password)
	p.click("#signinSubmit")
}

func TestTheConsoleInABrowser(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	b := startBrowser(t)
	t.Run("UserTextStaysText", func(t *testing.T) { userTextStaysText(t, b) })
	t.Run("Keys", func(t *testing.T) { keysAreLinkedAndSelectable(t, b) })
	t.Run("Users", func(t *testing.T) { usersSignInAndSwitch(t, b) })
	t.Run("Cluster", func(t *testing.T) { consoleShowsIncidents(t, b) })
}

func userTextStaysText(t *testing.T, b *chromium.Page) {
	c, addr := startWithHTTP(t, "--http-auth", "no")
	const hostile = "<img/src=x/onerror=document.title='broken'>"
	harness.Must(t, c, "CONFIG", "SET", "slowlog-log-slower-than", "0")
	harness.Must(t, c, "CLIENT", "SETNAME", hostile)
	for range 5 {
		harness.Must(t, c, "SET", hostile+":1", "v")
	}
	harness.Must(t, c, "SET", hostile+":2", "v")
	harness.Must(t, c, "ACL", "SETUSER", hostile, "on", ">pw", "+info")

	// A real prediction needs a long run of traffic, so the page gets a fixed one.
	proxy := http.NewServeMux()
	proxy.Handle("/", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: addr}) }})
	proxy.HandleFunc("/api/v1/advice", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, readyAdvice) })
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)

	p, text := openConsole(t, b, front.URL+"/console/?key="+url.QueryEscape(hostile+":1")), regexp.QuoteMeta(hostile)
	for _, table := range []string{"#explanation", "#prefixes", "#largest", "#keys"} {
		p.await(table, text)
	}
	p.await("#state", "^ok$")
	p.tab("events")
	p.await("#slow", "SET "+text)
	p.fits("events", "#events", text)
	for _, table := range []string{"#slow", "#events"} {
		shown, err := time.Parse(time.TimeOnly+" UTC", regexp.MustCompile(`\d\d:\d\d:\d\d UTC`).FindString(p.text(table)))
		if age := (time.Now().Unix() - shown.Unix()) % (24 * 3600); err != nil || age > 600 {
			t.Errorf("%s does not show the time in UTC: %s", table, p.text(table))
		}
	}
	p.tab("clients")
	p.await("#commands", "config set")
	p.fits("clients", "#clients", text)
	p.tab("charts")
	p.fits("charts", "#charts", `100 %\s+50 %\s+0`)
	p.tab("sizing")
	p.fits("sizing", "#sizing", "Double it.")
	expectAll(t, harness.Text(p.Eval("document.body.outerHTML")), "<path d=", `<circle cx="75%" cy="0%"`, `<circle cx="25%" cy="100%"`, ">128 MiB<", "measured 52.0 %",
		"≥ 70.0", "80.0 %", "Observed 10 min", "25 h", "25–40", ">4321<", "<code>CONFIG SET maxmemory 128mb</code>", "No data from n3.")
	p.lacks("<img")

	p.click("#switch")
	p.signIn(hostile, "pw")
	p.await("#user", text)
	p.lacks("<img")

	harness.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	p.click("#signout")
	p.await("#switch", "Sign in")
	for _, tab := range []string{"keys", "events", "clients"} {
		p.tab(tab)
		p.await("#tab-"+tab, "Requires permission to run .* Sign in")
	}
	p.lacks("onerror")
}

func keysAreLinkedAndSelectable(t *testing.T, b *chromium.Page) {
	c, addr := startWithHTTP(t)
	long := "report:" + strings.Repeat("0123456789", 6)
	for i, key := range []string{long, `bin:\x00\xff`, "bin:\x00\xff", "a&b=c+d #%41\\\"\n"} {
		harness.Must(t, c, "SET", key, strings.Repeat("v", 4000-1000*i))
	}
	p := openConsole(t, b, "http://"+addr+"/console/#/keys")
	name := func(row int) string { return fmt.Sprintf("#largest tbody tr:nth-child(%d) a", row) }
	for i := range 4 { // the second and third name look the same
		p.await(name(i+1), ".")
		p.Eval(fmt.Sprintf("document.querySelector(%q).click()", name(i+1))) // the center of a wrapped name may be empty
		p.await("#explanation", "exists", fmt.Sprintf(`length %d\b`, 4000-1000*i))
	}
	p.Eval("document.querySelector('#explainKey').select()")
	p.Call("Input.insertText", chromium.Params{"text": `bin:\x00\xff`}, nil)
	p.click("#explain button")
	p.await("#explanation", "exists", "length 2000")
	p.fits("keys", "#largest", long)

	p.selectText(name(1))
	selected := harness.Text(p.Eval("String(getSelection())"))
	harness.Must(t, c, "DEL", long)
	requests := p.requestsDuring(refreshes)
	if now := harness.Text(p.Eval("String(getSelection())")); !strings.HasPrefix(selected, "report:") || now != selected {
		t.Errorf("the selection %q has become %q", selected, now)
	}
	if len(requests) == 0 || len(requests) > 3 {
		t.Errorf("a refresh has requested %q", requests)
	}
	p.Eval("Object.defineProperty(document, 'hidden', {value: true}).hidden")
	if requests := p.requestsDuring(refreshes); len(requests) > 1 { // one may belong to a refresh in flight
		t.Errorf("a hidden page has requested %q", requests)
	}
}

func usersSignInAndSwitch(t *testing.T, b *chromium.Page) {
	c, addr := startWithHTTP(t)
	harness.Must(t, c, "ACL", "SETUSER", "app", "on", ">pä:ss", "~*", "+@all", "-@dangerous", "+info")
	harness.Must(t, c, "ACL", "SETUSER", "payroll", "on", ">pw", "db=2,3", "namespace=payroll")
	harness.Must(t, c, "CONFIG", "SET", "requirepass", "first")
	p := openConsole(t, b, "http://"+addr+"/console")
	p.signIn("app", "wrong")
	p.fits("signin", "#signin", "the password is wrong")
	p.signIn("app", "pä:ss")
	p.await("#user", "^app$")
	p.await("#applications", "Requires permission to run ACL LIST")
	p.tab("events")
	p.fits("restricted", "#eventsNote", "Some entries are hidden")
	p.lacks("payroll")

	p.click("#eventsNote button")
	p.await("#signin", "signed in as app")
	p.signIn("default", "first")
	p.await("#user", "^default$")
	if p.await("#events", "payroll"); p.text("#eventsNote") != "" {
		t.Error("an operator sees the note about hidden events")
	}
	p.tab("overview")
	p.fits("standalone", "#applications", "payroll")

	harness.Must(t, c, "ACL", "LOG", "RESET")
	harness.Must(t, c, "CONFIG", "SET", "requirepass", "second")
	p.await("#signin", "no longer accepts your password")
	if requests := p.requestsDuring(refreshes); len(requests) > 0 || p.text("#silent")+p.text("main") != "" {
		t.Errorf("while signed out, the page requests %q and shows:\n%s", requests, p.text("body"))
	}
	if log := fmt.Sprint(harness.Texts(harness.Must(t, c, "ACL", "LOG").([]any)[0])); !strings.HasPrefix(log, "[count 1 ") {
		t.Errorf("want one failed login, got %s", log)
	}
	p.signIn("default", "second")
	p.await("#applications", "payroll")
	p.click("#signout")
	p.await("#signin", "requires a password")
	p.lacks("payroll")
}
