package chaos

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/suite"
)

// The doors of a node, as distances from its port.
const (
	clusterDoor = 1000
	busDoor     = 10000
	httpDoor    = 2742
)

var build struct {
	sync.Once
	path string
	dir  string // to be removed
	err  error
}

func TestMain(m *testing.M) {
	suite.CollectSeldom()
	code := m.Run()
	if build.dir != "" {
		os.RemoveAll(build.dir)
	}
	os.Exit(code)
}

// program builds cmd/cached, once.
func program(t testing.TB) string {
	t.Helper()
	build.Do(func() {
		if build.path = os.Getenv("CHAOS_PROGRAM"); build.path != "" {
			return
		}
		dir, err := os.MkdirTemp("", "cached-chaos-bin")
		if err != nil {
			build.err = err
			return
		}
		build.dir, build.path = dir, filepath.Join(dir, "cached")
		words := []string{"build", "-pgo=off", "-o", build.path}
		if os.Getenv("CHAOS_RACE") != "" {
			words = append(words, "-race")
		}
		out, err := exec.Command("go", append(words, "../../cmd/cached")...).CombinedOutput()
		if err != nil {
			build.err = fmt.Errorf("%w: %s", err, out)
		}
	})
	if build.err != nil {
		t.Fatal(build.err)
	}
	return build.path
}

// fleet is a cluster of processes.
type fleet struct {
	bin, dir string
	args     []string
	first    int    // nodes that form it
	wires    *wires // nil: all on loopback, no link can be cut

	mu      sync.Mutex
	members []*member
}

// member is one node; its process comes and goes.
type member struct {
	host   string
	port   int
	cmd    *exec.Cmd     // nil: it does not run
	gone   chan struct{} // closed when the process has ended
	paused bool
	lives  int
	boot   int // how often its machine was restarted
}

// newFleet starts n nodes and waits until they are one cluster.
func newFleet(t testing.TB, dir string, n int, args ...string) *fleet {
	t.Helper()
	f := &fleet{bin: program(t), dir: dir, args: args, first: n}
	if w, err := newWires(); err == nil {
		f.wires = w
	}
	t.Cleanup(f.close)
	for range n {
		f.place(t)
	}
	for i := range n {
		if err := f.start(i); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.ready(time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := f.formed(time.Minute); err != nil {
		t.Fatal(err)
	}
	return f
}

// formed waits until nothing is missing of a cluster: neither copies nor votes. The nodes
// of a new one are ready before that, for others may wait for them; but as long as the
// meta group has two voters it cannot do without the disk of one.
func (f *fleet) formed(limit time.Duration) error {
	return f.await("whole cluster", limit, func(st *cluster.Status) bool {
		return st.State == "ok" && len(st.Meta.Voters) == st.Meta.Wanted && st.Healthy == st.Count
	})
}

// await waits until the cluster is as wanted, as one of its nodes tells.
func (f *fleet) await(what string, limit time.Duration, is func(*cluster.Status) bool) error {
	var last string
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		r, err := finally(f, "NODE", "STATUS")
		if err != nil {
			return err
		}
		var st cluster.Status
		if err := json.Unmarshal(r.Str, &st); err != nil {
			return err
		}
		if is(&st) {
			return nil
		}
		last = string(r.Str)
	}
	return fmt.Errorf("no %s within %s: %s", what, limit, last)
}

// place makes room for one more node.
func (f *fleet) place(t testing.TB) int {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	i := len(f.members)
	m := &member{host: "127.0.0.1", port: 7510 + i}
	if f.wires != nil {
		for f.wires.nodes <= i {
			if err := f.wires.add(); err != nil {
				t.Fatal(err)
			}
		}
		m.host, m.port = f.wires.host(i), 7510
		if err := f.wires.disk(f.home(i)); err != nil {
			t.Fatal(err)
		}
	}
	f.members = append(f.members, m)
	return i
}

func (f *fleet) size() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.members)
}

func (f *fleet) member(i int) *member {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.members[i]
}

// addr is a door of node i.
func (f *fleet) addr(i, door int) string {
	m := f.member(i)
	return net.JoinHostPort(m.host, strconv.Itoa(m.port+door))
}

func (f *fleet) home(i int) string { return filepath.Join(f.dir, string(name(i))) }

// start begins a process for node i. What its dir holds from earlier lives stays.
func (f *fleet) start(i int) error {
	m := f.member(i)
	if err := os.MkdirAll(f.home(i), 0o755); err != nil {
		return err
	}
	out, err := os.OpenFile(filepath.Join(f.dir, fmt.Sprintf("n%d.log", i)), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer out.Close()
	m.lives++
	fmt.Fprintf(out, "---- life %d\n", m.lives)
	words := m.booted(f.home(i), f.words(i))
	if f.wires != nil {
		words = append([]string{"ip", "netns", "exec", f.wires.space(i)}, words...)
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Dir = out, out, f.home(i)
	if err := suite.EndWithParent(suite.OwnGroup(cmd)).Start(); err != nil {
		return err
	}
	gone := make(chan struct{})
	go func() { cmd.Wait(); close(gone) }() //nolint:errcheck // most are killed
	f.mu.Lock()
	m.cmd, m.gone, m.paused = cmd, gone, false
	f.mu.Unlock()
	return nil
}

// booted is a command line under which the machine seems to have been started anew.
func (m *member) booted(home string, words []string) []string {
	if m.boot == 0 {
		return words
	}
	name := filepath.Join(home, "boot_id")
	os.WriteFile(name, fmt.Appendf(nil, "00000000-0000-0000-0000-%012d\n", m.boot), 0o644) //nolint:errcheck // the mount tells
	return append([]string{"unshare", "-m", "sh", "-c", `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`, name}, words...)
}

// words is the command line of node i.
func (f *fleet) words(i int) []string {
	m := f.member(i)
	var join []string
	for j := range f.size() {
		if o := f.member(j); j != i || i < f.first {
			join = append(join, net.JoinHostPort(o.host, strconv.Itoa(o.port+busDoor)))
		}
	}
	words := []string{f.bin, "--port", strconv.Itoa(m.port), "--protected-mode", "no",
		"--http-port", strconv.Itoa(m.port + httpDoor), "--dir", f.home(i), "--node-id", string(name(i)),
		"--maxmemory", "64mb", "--maxmemory-policy", "noeviction", "--drain-timeout", "15",
		"--join", strings.Join(join, ",")}
	if i < f.first {
		words = append(words, "--bootstrap-expect", strconv.Itoa(f.first))
	}
	if f.wires != nil && i%2 == 1 { // as most are run that have a machine, or a container, to themselves
		words = append(words, "--bind", "0.0.0.0")
	} else {
		words = append(words, "--bind", m.host, "--advertise", m.host)
	}
	return append(words, f.args...)
}

func (f *fleet) signal(i int, s syscall.Signal) {
	m := f.member(i)
	f.mu.Lock()
	defer f.mu.Unlock()
	if m.cmd != nil {
		m.cmd.Process.Signal(s) //nolint:errcheck // it may have ended
		m.paused = s == suite.Halt
	}
}

// kill ends node i at once.
func (f *fleet) kill(i int) {
	f.signal(i, syscall.SIGKILL)
	f.reap(i, 10*time.Second)
}

// end asks node i to leave, and tells whether it did by itself.
func (f *fleet) end(i int) bool {
	f.signal(i, syscall.SIGTERM)
	if f.reap(i, 30*time.Second) {
		return true
	}
	f.kill(i)
	return false
}

func (f *fleet) reap(i int, limit time.Duration) bool {
	m := f.member(i)
	if m.cmd == nil {
		return true
	}
	select {
	case <-m.gone:
		f.mu.Lock()
		m.cmd = nil
		f.mu.Unlock()
		return true
	case <-time.After(limit):
		return false
	}
}

// running are the nodes whose processes live, stopped ones included.
func (f *fleet) running() (all []int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, m := range f.members {
		if m.cmd != nil {
			all = append(all, i)
		}
	}
	return all
}

// ready waits until every node that runs says that it is.
func (f *fleet) ready(limit time.Duration) error {
	var why string
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		why = ""
		for _, i := range f.running() {
			if w := f.unready(i); w != "" {
				why = fmt.Sprintf("node %d: %s", i, w)
				break
			}
		}
		if why == "" {
			return nil
		}
	}
	return fmt.Errorf("the cluster is not ready within %s: %s", limit, why)
}

var web = http.Client{Timeout: time.Second}

// unready is why node i is not ready.
func (f *fleet) unready(i int) string {
	select {
	case <-f.member(i).gone:
		return "its process has ended"
	default:
	}
	r, err := web.Get("http://" + f.addr(i, httpDoor) + "/readyz")
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	if r.StatusCode == http.StatusOK {
		return f.apart(i)
	}
	b := make([]byte, 200)
	n, _ := r.Body.Read(b)
	return strings.TrimSpace(string(b[:n]))
}

// apart is what node i does not know yet of the cluster.
func (f *fleet) apart(i int) string {
	c, err := dial(f.addr(i, 0))
	if err != nil {
		return err.Error()
	}
	defer c.close()
	r, err := c.do("INFO", "cluster")
	if err != nil {
		return err.Error()
	}
	info := string(r.Str)
	_, rest, _ := strings.Cut(info, "cluster_known_nodes:")
	known := 0
	fmt.Sscan(rest, &known) //nolint:errcheck // zero is too few
	if want := len(f.running()); known < want || !strings.Contains(info, "cluster_state:ok") {
		return fmt.Sprintf("knows %d of %d nodes, or not all leaders", known, want)
	}
	return ""
}

// logs counts what the nodes have logged: panics and data races, and how often what a
// leader ran ahead was taken back.
func (f *fleet) logs() (bad, back int) {
	for i := range f.size() {
		b, err := os.ReadFile(filepath.Join(f.dir, fmt.Sprintf("n%d.log", i)))
		if err != nil {
			continue
		}
		for _, sign := range []string{"DATA RACE", "panic:", "fatal error:", "replica is broken"} {
			bad += strings.Count(string(b), sign)
		}
		back += strings.Count(string(b), "rolling them back")
	}
	return bad, back
}

// stacks ends the nodes; each writes to its log what all its threads were doing.
func (f *fleet) stacks() {
	for _, i := range f.running() {
		f.signal(i, syscall.SIGQUIT)
		f.reap(i, 5*time.Second)
	}
}

// keepFolders copies what nodes have on file systems that end with the run.
func (f *fleet) keepFolders() {
	for i := range f.size() {
		if f.wires != nil {
			copyAll(f.home(i), f.home(i)+".kept") //nolint:errcheck // of use to people only
		}
	}
}

func (f *fleet) close() {
	for _, i := range f.running() {
		f.kill(i)
	}
	if f.wires != nil {
		f.wires.close()
	}
}
