// Package operations does to real processes what operators do: rolling restarts,
// power cuts, losses for good, drains. What it does by hand stands step by step in
// docs/operations.md.
package operations

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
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

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

func TestMain(m *testing.M) {
	suite.Waiting()
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

// rack is some processes on this machine that are one cluster.
type rack struct {
	t        *testing.T
	bin      string
	args     []string
	boxes    []*box
	host     string                 // that all listen on; "": loopback
	password atomic.Pointer[string] // that clients log in with; nil: they need none
}

// box is the place of one node: its ports and its folder stay when the process goes.
type box struct {
	rack *rack
	name string
	port int
	dir  string

	moved atomic.Pointer[place] // where it listens now; nil: where it began
	cmd   *exec.Cmd
	done  chan struct{}
	log   lockedBuffer
}

// place is where a node listens.
type place struct {
	host string // "": loopback
	port int
}

func (b *box) place() place {
	if p := b.moved.Load(); p != nil {
		return *p
	}
	return place{b.rack.host, b.port}
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// newRack starts so many nodes and waits until each is ready.
func newRack(t *testing.T, nodes int, args ...string) *rack {
	t.Helper()
	return newRackOf(t, peer.Binary(t), nodes, args...)
}

// newRackOf is newRack of a program.
func newRackOf(t *testing.T, program string, nodes int, args ...string) *rack {
	t.Helper()
	r := &rack{t: t, bin: program}
	r.form(nodes, args...)
	return r
}

// form starts so many nodes and waits until each is ready.
func (r *rack) form(nodes int, args ...string) {
	r.t.Helper()
	r.args = append([]string{"--maxmemory", "128mb", "--partitions", "16", "--maxmemory-policy", "noeviction",
		"--cluster-write-timeout", "60"}, args...) // a busy machine can stall for longer than the default
	began := time.Now()
	for range nodes {
		r.add()
	}
	r.boxes[0].awaitReady(2 * time.Minute)
	r.boxes[0].await("a whole cluster", 2*time.Minute, func(s *cluster.Status) bool {
		return s.State == "ok" && len(s.Nodes) == nodes && s.Healthy == s.Count
	})
	r.awaitReady(2 * time.Minute)
	r.t.Logf("whole after %s", time.Since(began).Round(time.Millisecond))
}

// add starts one more node; the first begins the cluster.
func (r *rack) add(args ...string) *box {
	b := &box{rack: r, name: fmt.Sprint("n", len(r.boxes)+1), port: freePorts(r.t), dir: r.t.TempDir()}
	r.boxes = append(r.boxes, b)
	b.start(args...)
	r.t.Cleanup(b.kill)
	return b
}

// nextPort keeps tests of this process apart.
var nextPort atomic.Int32

// freePorts finds a base port whose four doors are free.
func freePorts(t *testing.T) int {
	t.Helper()
	for range 200 {
		port := 12000 + (os.Getpid()*37+int(nextPort.Add(1))*13)%9900 // all below those of outgoing connections
		if free(port) && free(port+1000) && free(port+2742) && free(port+10000) {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

func free(port int) bool {
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err == nil {
		l.Close()
	}
	return err == nil
}

func (b *box) addr() string { return b.at(0) }

// at is the address of the port that lies so far from the first.
func (b *box) at(distance int) string {
	p := b.place()
	return net.JoinHostPort(cmp.Or(p.host, "127.0.0.1"), strconv.Itoa(p.port+distance))
}

// dial connects a client, and logs it in.
func (b *box) dial() (*peer.Client, error) {
	c, err := peer.Dial(b.addr())
	if password := b.rack.password.Load(); err == nil && password != nil {
		if _, err = c.Do("AUTH", *password); err != nil {
			c.Close()
		}
	}
	return c, err
}

func (b *box) start(args ...string) {
	b.rack.t.Helper()
	words := []string{"--port", strconv.Itoa(b.place().port), "--node-id", b.name, "--dir", b.dir, "--log-format", "json"}
	if first := b.rack.boxes[0]; b == first {
		words = append(words, "--cluster-enabled", "yes")
	} else {
		words = append(words, "--join", first.at(10000))
	}
	if host := b.place().host; host != "" {
		words = append(words, "--bind", host)
	}
	words = append(append(words, b.rack.args...), args...)
	cmd := suite.EndWithParent(exec.Command(b.rack.bin, words...))
	cmd.Stdout, cmd.Stderr, cmd.Env, cmd.Dir = &b.log, &b.log, peer.Env(), b.dir
	if err := cmd.Start(); err != nil {
		b.rack.t.Fatal(err)
	}
	b.cmd, b.done = cmd, make(chan struct{})
	go func(done chan struct{}) {
		cmd.Wait() //nolint:errcheck // how it ended is looked at by who ended it
		close(done)
	}(b.done)
}

// kill is a power cut, as far as a process can have one.
func (b *box) kill() {
	b.cmd.Process.Kill() //nolint:errcheck // gone already is fine
	<-b.done
}

// stop is what an init system does.
func (b *box) stop(limit time.Duration) {
	b.rack.t.Helper()
	b.cmd.Process.Signal(syscall.SIGTERM) //nolint:errcheck // waited for below
	select {
	case <-b.done:
	case <-time.After(limit):
		b.rack.t.Fatalf("%s goes on after SIGTERM:\n%s", b.name, tail(b.log.String(), 3000))
	}
	if code := b.cmd.ProcessState.ExitCode(); code != 0 {
		b.rack.t.Errorf("%s ended with %d:\n%s", b.name, code, tail(b.log.String(), 2000))
	}
}

func tail(s string, n int) string { return s[max(0, len(s)-n):] }

// get asks the http port.
func (b *box) get(path string) (code int, body string) {
	c := http.Client{Timeout: 5 * time.Second}
	r, err := c.Get("http://" + b.at(2742) + path)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(r.Body) //nolint:errcheck // what came is shown
	return r.StatusCode, string(text)
}

func (r *rack) awaitReady(limit time.Duration) {
	r.t.Helper()
	for _, b := range r.boxes {
		b.awaitReady(limit)
	}
}

func (b *box) awaitReady(limit time.Duration) {
	b.rack.t.Helper()
	why := ""
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		code := 0
		if code, why = b.get("/readyz"); code == http.StatusOK {
			return
		}
		select {
		case <-b.done:
			b.rack.t.Fatalf("%s has ended:\n%s", b.name, tail(b.log.String(), 3000))
		default:
		}
	}
	b.rack.t.Fatalf("%s is not ready after %s: %s\n%s", b.name, limit, why, tail(b.log.String(), 3000))
}

// status is what /api/v1/status says.
func (b *box) status() *cluster.Status {
	b.rack.t.Helper()
	var s cluster.Status
	if code, body := b.get("/api/v1/status"); code != http.StatusOK || json.Unmarshal([]byte(body), &s) != nil {
		b.rack.t.Fatalf("/api/v1/status of %s: %d %s", b.name, code, body)
	}
	return &s
}

// await waits until the cluster, as a node tells of it, is as wanted.
func (b *box) await(what string, limit time.Duration, is func(*cluster.Status) bool) *cluster.Status {
	b.rack.t.Helper()
	text := ""
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		var code int
		if code, text = b.get("/api/v1/status"); code != http.StatusOK {
			continue
		}
		if s := b.status(); is(s) {
			return s
		}
	}
	b.rack.t.Fatalf("no: %s; %s", what, text)
	return nil
}

// tool runs one of the tools of the program.
func (r *rack) tool(args ...string) (exit int, out string) {
	cmd := suite.EndWithParent(exec.Command(r.bin, args...))
	cmd.Env = peer.Env()
	text, err := cmd.CombinedOutput()
	if _, ended := err.(*exec.ExitError); err != nil && !ended {
		r.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(text)
}

func (b *box) client() *peer.Client {
	b.rack.t.Helper()
	c, err := b.dial()
	if err != nil {
		b.rack.t.Fatal(err)
	}
	b.rack.t.Cleanup(func() { c.Close() })
	return c
}

// said tells whether a log has a line with all the words.
func (b *box) said(words ...string) bool {
	for line := range strings.SplitSeq(b.log.String(), "\n") {
		all := true
		for _, w := range words {
			all = all && strings.Contains(line, w)
		}
		if all {
			return true
		}
	}
	return false
}

// emptyDir is a new disk.
func (b *box) emptyDir() {
	old, err := filepath.Glob(filepath.Join(b.dir, "*"))
	if err != nil {
		b.rack.t.Fatal(err)
	}
	for _, f := range old {
		if err := os.RemoveAll(f); err != nil {
			b.rack.t.Fatal(err)
		}
	}
}
