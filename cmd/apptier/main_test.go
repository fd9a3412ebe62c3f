package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/cachedserver/cached/cmd/apptier/internal/drill"
	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
	"github.com/cachedserver/cached/cmd/apptier/internal/postgres"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestMain lets the test's own binary be the processes of a stack.
func TestMain(m *testing.M) {
	if os.Getenv(stack.AsProgram) != "" {
		main()
		return
	}
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient)._refresh.func2"),
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient).redirectOrNew.func1"),
		goleak.IgnoreAnyFunction("gopkg.in/natefinch/lumberjack%2ev2.(*Logger).millRun"), // Close does not stop it
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*call).DelayDo.func1"))
}

func TestShortDrillsHoldTheirBounds(t *testing.T) {
	suite.Long(t)
	for _, d := range drill.All() {
		t.Run(d.Name, func(t *testing.T) {
			var out bytes.Buffer
			switch err := d.Run(t.Context(), drill.Options{Short: true, Out: &out}); {
			case errors.Is(err, drill.ErrBusy), errors.Is(err, postgres.ErrMissing), errors.Is(err, geodns.ErrMissing) && os.Getenv("CI") == "":
				t.Skip(err)
			case err != nil:
				t.Errorf("%v\n%s", err, out.String())
			}
			t.Log(out.String())
		})
	}
}

func TestADrillThatIsNotThereIsAClearError(t *testing.T) {
	err := runDrill(context.Background(), []string{"no-such"}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "--list") {
		t.Errorf("%v", err)
	}
	var out bytes.Buffer
	if err := runDrill(context.Background(), []string{"--list"}, &out); err != nil || strings.Count(out.String(), "\n") != len(drill.All()) {
		t.Errorf("%v: %s", err, out.String())
	}
}

func TestADrillThatKillsNodesNeedsOwnOnes(t *testing.T) {
	for _, args := range [][]string{{"--cache", "redis://127.0.0.1:1", "kill-node"}, {"kill-node", "--cache", "redis://127.0.0.1:1"}} {
		err := runDrill(context.Background(), args, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "external cache") {
			t.Errorf("%q: %v", args, err)
		}
	}
}

// TestNoDrillRunsWhenOneIsNotThere: that is told before the first has taken its minute.
func TestNoDrillRunsWhenOneIsNotThere(t *testing.T) {
	var out bytes.Buffer
	err := runDrill(context.Background(), []string{"stampede", "no-such"}, &out)
	if err == nil || !strings.Contains(err.Error(), "no-such") || out.Len() > 0 {
		t.Errorf("%v, told %q", err, out.String())
	}
}

// TestUpServesPagesAndClosesCleanly starts all as a user does, looks at each page, kills
// and restarts, and ends it by the signal of ^C: no child stays.
func TestUpServesPagesAndClosesCleanly(t *testing.T) {
	suite.Long(t)
	d := startUp(t, "--stage", "4")
	d.lookAround()
	d.signInOnTheWay()
	operate(t, d.site, d.at("web-1"))
	d.end()
}

// TestUpBeginsWithOneServerAndGrows presses Next once: visitors keep the address and their
// sessions, and none sees an error.
func TestUpBeginsWithOneServerAndGrows(t *testing.T) {
	suite.Long(t)
	d := startUp(t)
	d.lookAround()
	cookie := d.signIn()
	o := openOperations(t, d.site)
	o.await(`stages: 1 of \d+: One server`, `stages: data-target="2"`, `topology: <b>database</b>`)
	if status := o.press("next", "3"); status != http.StatusBadRequest {
		t.Errorf("two stages at once: status %d", status)
	}
	o.mustPress("next", "2")
	o.await(`stages: 2 of \d+: A cache`, `topology: <b>cache-1</b>.*\n<p class="state">up`, `told: stage added in .*: A cache`)
	if who := d.me(cookie); !strings.Contains(who, "ingrid") {
		t.Errorf("who signed in before the cache was there is %s", who)
	}
	d.post("/logout-everywhere", d.signIn())
	if who := d.me(cookie); !strings.Contains(who, "nobody") {
		t.Errorf("after logging out everywhere, the signed token belongs to %s", who)
	}
	o.await(`stages: (?s)<tr class="now"><th>2 A cache</th>.*?<td>0</td></tr>`, `tiles: (?s)Failed pages</span><b>0<`)
	d.end()
}

func TestSessionsSurviveARestartOfTheSiteWithTheSameNodes(t *testing.T) {
	suite.Long(t)
	dir := t.TempDir()
	d := startUp(t, "--dir", dir, "--stage", "4")
	cookie, port := d.signIn(), d.site[strings.LastIndex(d.site, ":")+1:]
	d.end()

	restart := func(stage, want string) {
		t.Helper()
		d = startUp(t, "--dir", dir, "--stage", stage, "--port", port)
		if who := d.me(cookie); !strings.Contains(who, want) {
			t.Errorf("stage %s: the user is %q, want %s", stage, who, want)
		}
		cookie = d.signIn()
	}
	restart("4", "ingrid")
	if err := up(t.Context(), []string{"--dir", dir, "--port", "0"}, io.Discard); !strings.Contains(fmt.Sprint(err), "another Darkroom") {
		t.Errorf("a second site in the directory: %v", err)
	}
	d.end()

	restart("2", "nobody") // one node of three would have no quorum
	d.end()

	files, _ := filepath.Glob(filepath.Join(dir, "darkroom.db*"))
	for _, name := range files {
		os.Remove(name)
	}
	restart("2", "nobody") // the cache belonged to the old database
	d.end()
}

// TestUpRunsOnAPlainRedis: pages are the same, and so are the bounds.
func TestUpRunsOnAPlainRedis(t *testing.T) {
	suite.Long(t)
	bin, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("there is no redis-server on the PATH")
	}
	url := "redis://" + peer.Run(t, peer.Redis(bin)).Addr
	d := startUp(t, "--cache", url, "--stage", "8")
	d.lookAround()
	o := openOperations(t, d.site)
	o.await(`topology: <b>cache</b>.*\n<p class="state">up`, `topology: [1-9]\d* requests, \d+ sent to the origin`, `topology: depth: \d+ waiting`,
		`topology: no replicas`, `eviction: ^<p class="state">`)
	o.mustPress("add-shard", "4")
	o.mustPress("stop-shard", "2")
	o.await(`topology: <b>shard-4</b>.*\n<p class="state">[1-9]\d* photos`, `topology: <b>shard-2</b>.*\n<p class="state">unavailable`)
	d.end()

	var out bytes.Buffer
	if err := runDrill(t.Context(), []string{"--short", "--cache", url, "update"}, &out); err != nil {
		t.Errorf("%v\n%s", err, out.String())
	}
}

// darkroom is one that was started as a user does.
type darkroom struct {
	t    *testing.T
	cmd  *exec.Cmd
	out  syncBuffer
	site string
}

func startUp(t *testing.T, args ...string) *darkroom {
	t.Helper()
	d := &darkroom{t: t}
	d.cmd = suite.EndWithParent(exec.Command(os.Args[0], append([]string{"up", "--port", "0", "--photos", "40", "--dir", t.TempDir()}, args...)...))
	d.cmd.Env = append(os.Environ(), stack.AsProgram+"=1")
	d.cmd.Stdout, d.cmd.Stderr = &d.out, &d.out
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.cmd.Process.Kill() })
	d.site = d.at("site")
	return d
}

// at is the address that it prints behind a name.
func (d *darkroom) at(name string) string {
	d.t.Helper()
	for range 600 {
		for line := range strings.Lines(d.out.String()) {
			if f := strings.Fields(line); len(f) == 2 && f[0] == name {
				return f[1]
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	d.t.Fatalf("it did not come up: %s", d.out.String())
	return ""
}

// lookAround looks at each page.
func (d *darkroom) lookAround() {
	d.t.Helper()
	for _, p := range []struct {
		path, want string
		status     int
	}{
		{"/", "Fresh from the darkroom", 200}, {"/photo/7", "licences left", 200}, {"/u/ingrid", "Ingrid Solberg", 200},
		{"/search?q=mountains", "mountains", 200}, {"/login", "Password", 200}, {"/ops", "Topology", 200},
		{"/photo/9999", "Page not found", 404}, {"/internal/figures", "not found", 404}, {"/img/7/s.jpg", "\xff\xd8", 200},
	} {
		status, body := fetch(d.t, d.site+p.path)
		if status != p.status || !strings.Contains(body, p.want) {
			d.t.Errorf("%s: status %d, no %q in %.300q", p.path, status, p.want, body)
		}
	}
}

// signInOnTheWay follows who wants to buy and is not signed in: the way leads back to the photo.
func (d *darkroom) signInOnTheWay() {
	d.t.Helper()
	if _, page := fetch(d.t, d.site+"/photo/7?from=mail"); !strings.Contains(page, `href="/login?next=%2fphoto%2f7%3ffrom%3dmail"`) {
		d.t.Errorf("the photo's page does not lead to the sign-in and back: %s", page)
	}
	r, err := http.NewRequest(http.MethodPost, d.site+"/photo/7/buy", nil)
	if err != nil {
		d.t.Fatal(err)
	}
	r.Header.Set("Referer", d.site+"/photo/7")
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		d.t.Fatal(err)
	}
	resp.Body.Close()
	if to := resp.Header.Get("Location"); resp.StatusCode != http.StatusSeeOther || to != "/login?next=%2Fphoto%2F7" {
		d.t.Errorf("who buys after the session's end is answered %d, to %q", resp.StatusCode, to)
	}
}

// signIn returns the cookie of a new session.
func (d *darkroom) signIn() *http.Cookie {
	d.t.Helper()
	r, err := http.NewRequest(http.MethodPost, d.site+"/login", strings.NewReader("handle=ingrid&password="+stack.Password))
	if err != nil {
		d.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		d.t.Fatal(err)
	}
	resp.Body.Close()
	if len(resp.Cookies()) != 1 {
		d.t.Fatalf("sign in: status %d, cookies %v", resp.StatusCode, resp.Cookies())
	}
	return resp.Cookies()[0]
}

func (d *darkroom) post(path string, cookie *http.Cookie) {
	d.t.Helper()
	r, err := http.NewRequest(http.MethodPost, d.site+path, nil)
	if err != nil {
		d.t.Fatal(err)
	}
	r.AddCookie(cookie)
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		d.t.Fatal(err)
	}
	resp.Body.Close()
}

// me is what the site says to the question who has this cookie.
func (d *darkroom) me(cookie *http.Cookie) string {
	d.t.Helper()
	r, err := http.NewRequest(http.MethodGet, d.site+"/me", nil)
	if err != nil {
		d.t.Fatal(err)
	}
	r.AddCookie(cookie)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return string(b)
}

// end is ^C.
func (d *darkroom) end() {
	d.t.Helper()
	d.cmd.Process.Signal(syscall.SIGINT)
	if err := d.cmd.Wait(); err != nil {
		d.t.Errorf("ended by %v: %s", err, d.out.String())
	}
	if _, err := http.Get(d.site); err == nil {
		d.t.Error("the front outlived its parent")
	}
}

func fetch(t *testing.T, url string) (int, string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(fmt.Errorf("%s: %w", url, err))
	}
	return resp.StatusCode, string(b)
}
