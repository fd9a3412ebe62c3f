package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestHAProxy runs the file of deploy/ before a site whose servers are restarted and killed.
func TestHAProxy(t *testing.T) {
	suite.Long(t)
	program := installed(t, "haproxy")
	s, err := stack.Up(t.Context(), stack.Options{Photos: 20, Open: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	site, cache := freeAddr(t), freeAddr(t)
	changes := []string{"127.0.0.1:7480", site, "127.0.0.1:7479", cache}
	for i, p := range s.Webs() {
		changes = append(changes, fmt.Sprint("127.0.0.1:", 7401+i), p.Addr)
	}
	for i, p := range s.Nodes() {
		changes = append(changes, fmt.Sprintf("127.0.0.1:%d port %d", 7411+i, 10153+i), p.Addr+" port "+strconv.Itoa(portOf(t, p.Addr)+2742))
	}
	runProxy(t, program, "-db", "-f", config(t, t.TempDir(), "haproxy/haproxy.cfg", changes...))
	awaitStatus(t, "http://"+site+"/search", http.StatusOK)

	t.Run("pages are served while web servers leave and die", func(t *testing.T) {
		l := whileAsked(func() error { return page("http://" + site + "/search?q=sea") })
		first, second := s.Webs()[0], s.Webs()[1]
		for _, end := range []func() error{
			func() error { return first.Stop(t.Context()) },
			func() error { second.Kill(); <-second.Done(); return nil },
		} {
			if err := end(); err != nil {
				t.Error(err)
			}
			time.Sleep(300 * time.Millisecond)
			for _, p := range []*stack.Process{first, second} {
				if err := p.Start(); err != nil {
					t.Fatal(err)
				}
				if err := s.WaitWeb(t.Context(), p); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(500 * time.Millisecond) // two checks
		}
		l.end(t, 50)
		for _, path := range []string{"/internal/health", "/ops", "/internal/figures"} {
			awaitStatus(t, "http://"+site+path, http.StatusNotFound)
		}
	})
	t.Run("the cache answers while a node leaves", func(t *testing.T) {
		l := whileAsked(func() error { return command(cache) })
		if err := s.Nodes()[0].Stop(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(300 * time.Millisecond)
		l.end(t, 50)
	})
}

// installed is the path of a program, or the test is skipped.
func installed(t *testing.T, name string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts servers: left out with -short")
	}
	bin, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed: make peers", name)
	}
	return bin
}

// config writes a file of deploy/ with other addresses into dir. It has to have those that are
// replaced.
func config(t *testing.T, dir, file string, changes ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../../deploy", file))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(changes); i += 2 {
		if !strings.Contains(string(b), changes[i]) {
			t.Fatalf("%s has no %q", file, changes[i])
		}
	}
	path := filepath.Join(dir, filepath.Base(file))
	if err := os.WriteFile(path, []byte(strings.NewReplacer(changes...).Replace(string(b))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// runProxy runs a program until the test ends.
func runProxy(t *testing.T, program string, args ...string) {
	t.Helper()
	cmd := suite.EndWithParent(exec.Command(program, args...))
	var out syncBuffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
		if t.Failed() {
			t.Log(out.String())
		}
	})
}

func freeAddr(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func portOf(t *testing.T, addr string) int {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func awaitStatus(t *testing.T, url string, want int) {
	t.Helper()
	last := ""
	for range 200 {
		resp, err := http.Get(url)
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == want {
				return
			}
			last = resp.Status
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Fatalf("%s answers %q, want %d", url, last, want)
}

func page(url string) error {
	resp, err := http.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s", resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// command runs one on a connection of its own.
func command(addr string) error {
	c, err := peer.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Queue("SET", "proxied", "yes")
	c.Queue("GET", "proxied")
	if err := c.Flush(); err != nil {
		return err
	}
	for _, want := range []string{"OK", "yes"} {
		if got, err := c.Read(); err != nil || got != want {
			return fmt.Errorf("%v, %w", got, err)
		}
	}
	return nil
}

// asked counts what is asked all the time.
type asked struct {
	good atomic.Int64
	stop chan struct{}
	wg   sync.WaitGroup

	mu     sync.Mutex
	faults []error // guarded by mu
}

func whileAsked(ask func() error) *asked {
	a := &asked{stop: make(chan struct{})}
	for range 4 {
		a.wg.Go(func() {
			for {
				select {
				case <-a.stop:
					return
				case <-time.After(5 * time.Millisecond):
				}
				if err := ask(); err != nil {
					a.mu.Lock()
					a.faults = append(a.faults, fmt.Errorf("%s: %w", time.Now().Format("05.000"), err))
					a.mu.Unlock()
					continue
				}
				a.good.Add(1)
			}
		})
	}
	return a
}

// end fails the test if anything was not answered, or too little was asked.
func (a *asked) end(t *testing.T, least int64) {
	t.Helper()
	close(a.stop)
	a.wg.Wait()
	if len(a.faults) > 0 || a.good.Load() < least {
		t.Errorf("%d were answered, and %d not: %v", a.good.Load(), len(a.faults), a.faults)
	}
}

// TestNginxKeepsImages runs the file of deploy/ before a site that counts what it is asked for.
func TestNginxKeepsImages(t *testing.T) {
	suite.Long(t)
	program := installed(t, "nginx")
	var loads atomic.Int64
	var deleted atomic.Bool
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := loads.Add(1)
		if deleted.Load() {
			http.NotFound(w, r)
			return
		}
		age := "86400"
		if r.FormValue("v") == "short" {
			age = "1"
		}
		w.Header().Set("Cache-Control", "public, max-age="+age+", immutable")
		w.Header().Set("Set-Cookie", "who=me")
		fmt.Fprintf(w, "%d%s", n, r.Header.Get("Cookie"))
	}))
	defer site.Close()

	dir, err := os.MkdirTemp("", "nginx-") // t.TempDir's may not be entered by nginx's workers
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o711); err != nil {
		t.Fatal(err)
	}
	images := freeAddr(t)
	own := "http {\n access_log off;"
	for _, name := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		own += fmt.Sprintf(" %s_temp_path %s/%s;", name, dir, name)
	}
	file := config(t, dir, "nginx/images.conf", "127.0.0.1:7400", site.Listener.Addr().String(), "127.0.0.1:7490", images,
		"/var/lib/nginx/images", dir+"/images", "http {", own)
	runProxy(t, program, "-e", "stderr", "-c", file, "-g", "daemon off; pid "+dir+"/pid;")
	awaitStatus(t, "http://"+images+"/", http.StatusNotFound)

	get := func(from, url string, header ...string) (body, how string) {
		t.Helper()
		return image(t, from, "http://"+images+"/img/7/"+url, header...)
	}
	for _, step := range []struct {
		what, from, url string
		purge           bool
		body, how       string
	}{
		{"the first", "127.0.0.1", "l.jpg", false, "1", "MISS"},
		{"again", "127.0.0.1", "l.jpg", false, "1", "HIT"},
		{"what makes no other image", "127.0.0.1", "l.jpg?utm=mail", false, "1", "HIT"},
		{"another version", "127.0.0.1", "l.jpg?v=2", false, "2", "MISS"},
		{"a purge by a stranger", "127.0.0.2", "l.jpg", true, "1", "HIT"},
		{"a purge", "127.0.0.1", "l.jpg", true, "3", "BYPASS"},
		{"after it", "127.0.0.1", "l.jpg", false, "3", "HIT"},
		{"the other version", "127.0.0.1", "l.jpg?v=2", false, "2", "HIT"},
		{"one that ends soon", "127.0.0.1", "l.jpg?v=short", false, "4", "MISS"},
	} {
		var header []string
		if step.purge {
			header = []string{"Cache-Purge", "1"}
		}
		if body, how := get(step.from, step.url, header...); body != step.body || how != step.how {
			t.Errorf("%s: %q by %s, want %q by %s", step.what, body, how, step.body, step.how)
		}
	}

	deleted.Store(true)
	get("127.0.0.1", "l.jpg?v=2", "Cache-Purge", "1")
	if body, _ := get("127.0.0.1", "l.jpg?v=2"); !strings.Contains(body, "not found") {
		t.Errorf("an image that was deleted and purged is still served: %q", body)
	}
	site.CloseClientConnections()
	site.Close()
	time.Sleep(2100 * time.Millisecond) // the short one ends: nginx counts whole seconds
	if body, how := get("127.0.0.1", "l.jpg?v=short"); body != "4" || how != "STALE" && how != "UPDATING" {
		t.Errorf("while the site is away: %q by %s", body, how)
	}
}

// image asks from an address of this machine, as a visitor with a cookie.
func image(t *testing.T, from, url string, header ...string) (body, how string) {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	c := &http.Client{Transport: &http.Transport{DialContext: d.DialContext, DisableKeepAlives: true}}
	r, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Cookie", "darkroom=secret")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.Header.Get("Set-Cookie") != "" {
		t.Errorf("%s: a cookie is served to all", url)
	}
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b), resp.Header.Get("Cache-Status")
}
