package client_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// program builds one of the example programs.
func program(t *testing.T, name string) string {
	t.Helper()
	at := filepath.Join(t.TempDir(), name)
	out, err := exec.Command("go", "build", "-o", at, "./example/"+name).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return at
}

// start begins a program that the test ends by killing it.
func start(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := suite.EndWithParent(exec.Command(name, args...))
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	return cmd
}

func kill(cmd *exec.Cmd) {
	cmd.Process.Kill() //nolint:errcheck // it may have ended
	cmd.Wait()         //nolint:errcheck // by a signal
}

func TestQueueLosesAndRepeatsNothing(t *testing.T) {
	suite.Long(t)
	queue, nodes := program(t, "queue"), cachetest.NewCluster(t, 3)
	nodes.WaitReady()
	args, want := []string{nodes.URL()}, []string(nil)
	for i := range 300 {
		want = append(want, fmt.Sprintf("letter %03d", i))
	}
	out, err := suite.EndWithParent(exec.CommandContext(timeout(t), queue, append(args, want...)...)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	workers := make([]*exec.Cmd, 3)
	for i := range workers {
		workers[i] = start(t, queue, args...)
	}
	defer func() {
		for _, w := range workers {
			kill(w)
		}
	}()
	c, sent, down := nodes.Client(), []string(nil), -1
	for round := 0; len(sent) < len(want); round++ {
		if timeout(t).Err() != nil || round > 1000 {
			t.Fatalf("%d of %d jobs are done", len(sent), len(want))
		}
		time.Sleep(50 * time.Millisecond) // of work between two deaths
		if i := round % (4 * len(workers)); i < len(workers) {
			kill(workers[i])
			workers[i] = start(t, queue, args...)
		}
		if round == 5 {
			down = nodes.WaitLeader("{mail}:jobs")
			nodes.Kill(down)
		}
		if round == 40 {
			nodes.Restart(down)
		}
		surely(t, func() error {
			v, err := c.Do(timeout(t), "LRANGE", "{mail}:sent", 0, -1)
			if err == nil {
				sent, err = v.Texts()
			}
			return err
		})
	}
	slices.Sort(sent)
	if !slices.Equal(sent, want) {
		t.Errorf("%d effects of %d jobs: %v", len(sent), len(want), sent)
	}
}

func TestNobodyIsSignedOutByAFailover(t *testing.T) {
	suite.Long(t)
	nodes := cachetest.NewCluster(t, 3)
	nodes.WaitReady()
	addr := fmt.Sprintf("127.0.0.1:%d", freePort(t))
	site := start(t, program(t, "sessions"), nodes.URL(), addr)
	defer kill(site)
	visitors := make([]*http.Client, 30)
	for i := range visitors {
		jar, err := cookiejar.New(nil)
		must(t, err)
		visitors[i] = &http.Client{Jar: jar}
		visit(t, func() (*http.Response, error) {
			return visitors[i].PostForm("http://"+addr+"/signin", url.Values{"user": {fmt.Sprint("user ", i)}})
		}, "")
	}
	for node := range nodes.Len() {
		nodes.Kill(node)
		for i, v := range visitors {
			visit(t, func() (*http.Response, error) { return v.Get("http://" + addr + "/") }, fmt.Sprintf("user %d has an empty basket\n", i))
		}
		nodes.Restart(node)
		nodes.WaitReady()
	}
}

// visit asks until the site can answer, which must be with page.
func visit(t *testing.T, ask func() (*http.Response, error), page string) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		r, err := ask()
		if err == nil {
			body, wrong := io.ReadAll(r.Body)
			r.Body.Close()
			if r.StatusCode == http.StatusOK && wrong == nil && string(body) == page {
				return
			}
			if r.StatusCode != http.StatusServiceUnavailable {
				t.Fatalf("status %d: %s", r.StatusCode, strings.TrimSpace(string(body)))
			}
		}
		if time.Now().After(end) {
			t.Fatalf("the site does not answer: %v", err)
		}
	}
}

func TestJobsAndSessionsOutlastAFullCache(t *testing.T) {
	suite.Long(t)
	c := cachetest.NewServer(t).Client()
	for _, setting := range [][]any{
		{"CONFIG SET", "maxmemory", "64mb"}, {"CONFIG SET", "maxmemory-policy", "allkeys-lru"},
		{"PREFIX", "SET", "session:", "POLICY", "noeviction", "QUOTA", "10%"}, {"PREFIX", "SET", "mail:", "POLICY", "noeviction", "QUOTA", "10%"},
	} {
		_, err := c.Do(timeout(t), setting...)
		must(t, err)
	}
	s, q := baskets(c, client.SessionPolicy{}), client.NewQueue(c, "mail", client.Text(), client.QueuePolicy{})
	tokens := make([]string, 500)
	for i := range tokens {
		token, err := s.Start(timeout(t), fmt.Sprint(i), basket{})
		must(t, err)
		_, err = q.Put(timeout(t), token)
		must(t, err)
		tokens[i] = token
	}
	for i := range 2000 { // twice what there is
		must(t, c.Set(timeout(t), fmt.Sprint("page:", i), make([]byte, 64<<10), 0))
	}
	for _, token := range tokens {
		_, err := s.Get(timeout(t), token)
		must(t, err)
	}
	figures, err := q.Stats(timeout(t))
	must(t, err)
	equal(t, "jobs", figures.Waiting, int64(len(tokens)))
	if kept, err := c.MGet(timeout(t), "page:0"); err != nil || len(kept) > 0 {
		t.Fatalf("nothing was evicted (%v): this test shows nothing", err)
	}
}
